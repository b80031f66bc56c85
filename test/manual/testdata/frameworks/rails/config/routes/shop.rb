root "orders#new"
resources :orders, only: :create
get "photo/:item" => "orders#photo"
get "photo/:item/link" => "orders#photo_link"
get "visitor" => "visitors#show"
