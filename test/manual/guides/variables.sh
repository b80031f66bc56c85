cluster 0
image app
yaml STRIPE_KEY >compose.yaml
echo '    deploy: {update_config: {monitor: 100ms}}' >>compose.yaml
printf 'STRIPE_KEY=sk_live_1\r\nDB_PASSWORD=first\r\n' >.env
values() { skein exec shop_web -- sh -c 'echo "$STRIPE_KEY $DATABASE_URL level=$LOG_LEVEL."'; }
@run skein deploy
@run LOG_LEVEL=debug
prints 'sk_live_2 postgres://shop:first@db/shop level=debug' values
@run env ls
said 'STRIPE_KEY +.hidden. +env set'
@run --previews
prints sk_test_1 skein env ls --previews --show-credentials
@run skein plan
said 'STRIPE_KEY: .* wins' 'No changes'
rm .env
prints 'No changes' skein plan --strict
prints 'sk_live_2 postgres://shop:first@db/shop level=\.' values
