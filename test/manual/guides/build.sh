cluster 0
image busybox
printf 'FROM busybox AS test\nRUN echo $((6 * 7)) passed\nFROM busybox\nCOPY word /\nCMD ["cat", "/word"]\n' >Dockerfile
echo committed >word
git init -q
git add .
git -c user.name=ann -c user.email=ann@example.com commit -qm first
echo edited >word

@run -t shop .
prints edited skein run --rm shop
@run --push
prints '"2"' curl -fsS https://registry.example.com/v2/shop/tags/list
@run --target test
said '42 passed'
@run git archive
prints committed skein run --rm shop
