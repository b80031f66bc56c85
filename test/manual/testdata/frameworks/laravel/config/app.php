<?php

return [
    'name' => env('APP_NAME'),
    'env' => env('APP_ENV'),
    'debug' => env('APP_DEBUG'),
    'url' => env('APP_URL', 'http://localhost'),
    'key' => env('APP_KEY'),
    'cipher' => 'AES-256-CBC',
    'timezone' => 'UTC',
    'locale' => 'en',
    'fallback_locale' => 'en',
    'maintenance' => ['driver' => env('APP_MAINTENANCE_DRIVER'), 'store' => env('APP_MAINTENANCE_STORE')],
    'providers' => [...Illuminate\Support\ServiceProvider::defaultProviders()->toArray(), App\ShopProvider::class],
];
