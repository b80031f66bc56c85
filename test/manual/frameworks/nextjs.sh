# submit NODE PAGE ITEM submits the page's Server Action, as a browser without JavaScript does.
submit() {
	local name value fields=()
	while IFS=$'\t' read -r name value; do
		fields+=(--form-string "$name=${value//&quot;/\"}")
	done < <(grep -o '<input type="hidden"[^>]*>' <<<"$2" | sed -E 's/.* name="([^"]*)"( value="([^"]*)")?.*/\1\t\3/')

	visit "$1" /cart -b ~/"cookies.$1" -c ~/"cookies.$1" -H "Origin: ${ORIGIN:-https://shop.example.com}" "${fields[@]}" --form-string "item=$3"
}

# scripts PAGE prints the addresses of the page's hashed scripts.
scripts() { grep -Eo '/_next/static/[^"\\]+\.js[^"\\]*' <<<"$1" | sort -u; }

# load_scripts NODE PAGE gets them all over one connection.
load_scripts() {
	local paths
	mapfile -t paths < <(scripts "$2")
	visit "$1" "${paths[0]:?}" --fail-early "${paths[@]/#/https://shop.example.com}"
}

# shopper NODE loads the cart and its scripts, submits its form, and finds the item in the session.
shopper() {
	local page item=item$RANDOM
	page=$(visit "$1" /cart -b ~/"cookies.$1") &&
		load_scripts "$1" "$page" &&
		submit "$1" "$page" "$item" &&
		visit "$1" /cart -b ~/"cookies.$1" | grep "cart: $item-from-shelf"
}

# old_tab NODE submits the form of a page that was loaded before the deploys.
old_tab() { submit "$1" "$old_page" late; }

commit() {
	git add --all
	git -c user.name=test -c user.email=test@example.com commit --quiet --message "$1"
}

cluster 2
standin node node:26-slim
turn_on_https

# The app is what create-next-app has made, with a few more routes. Its fonts would come from Google, which a test cannot reach.
tar -x -f "$SKEIN_STANDIN_NODE/root.tar" --strip-components 3 ./opt/shop
sed -i '/next\/font\/google/d; /^const geist/,/^});/d; s/${geist[A-Za-z]*\.variable} //g' app/layout.tsx
jq -r '"Next.js " + .dependencies.next' package.json
project nextjs

code ts standalone >~/setting
sed -i "/^const nextConfig/r $HOME/setting" next.config.ts
mkdir app/health
code ts GET >app/health/route.ts
code dockerfile 'npm run build' >~/build-step
sed -i "/^# The test puts/r $HOME/build-step" Dockerfile
git init --quiet
commit "Version 1"

@run skein deploy
await valid skein certificate ls
await 'Version 1 of https://shop.example.com' visit n1 /cart
prints '^3$' eval 'node_of shop_web | sort -u | wc -l'
refused . skein exec shop_web -- ls .env

# The generated front page has its images, and the styles that Tailwind makes for its classes.
front_page=$(visit n1 /)
class=$(grep -Eo '\bbg-[a-z]+-[0-9]+' <<<"$front_page" | sed -n 1p)
stylesheet=$(grep -Eo '/_next/static/[^"\\]+\.css[^"\\]*' <<<"$front_page" | sed -n 1p)
prints "\\.$class\\{background-color:" visit n2 "$stylesheet"
prints '^<svg' visit n3 /next.svg

# The app sees the client's address, whatever the client claims.
client=$(visit n2 /health -o /dev/null -w '%{local_ip}')
visit n2 /request -H 'X-Real-Ip: 192.0.2.1' >~/request
prints "^$client https://shop.example.com https://0.0.0.0:3000/request$" jq -r '[.client, .origin, .url] | join(" ")' ~/request

# Next.js refuses a form from another site.
old_page=$(visit n1 /cart)
ORIGIN=https://other.example.com refused 'error: 500' submit n1 "$old_page" stolen

# The first part of a streamed page arrives long before the slow part, which takes 10 seconds.
refused 'the first part' visit n1 /stream -m 5
prints 'the slow part' visit n1 /stream

# A page that throws an error still has the status 200, as the recipe warns.
prints '^200$' visit n1 /cart -b cart=unreadable -o /dev/null -w '%{http_code}'
await 'the cart is unreadable' skein logs web

# A revalidation reaches only the replica that gets it.
revalidated=$(visit n1 /revalidate -X POST)
await "by $revalidated" visit n1 /cached
for _ in {1..9}; do visit n1 /cached; done | sort -u >~/copies
prints '^2 ' wc -l ~/copies
prints 'by the build' cat ~/copies

# With a lifetime, each replica renews its copy by itself.
await '^3$' eval 'visit n1 /minutely >>~/renewed && grep -v "the build" ~/renewed | sort -u | wc -l'

# From here on, the key is only in the cluster, as for a colleague's checkout.
skein env import .env
rm .env

visit n1 /later -X POST
sed -i 's/Version 1/Version 2/' app/cart/banner.js
commit "Version 2"
start_traffic shopper
@run skein deploy
await 'the callback has finished' skein service logs shop_web
require_no_failed_visit "a new version"
prints 'Version 2' visit n1 /cart

# A tab from before the deploy can submit its form, learns of the new version, and has lost a script.
old_tab n1 >/dev/null
prints 'cart: late-from-shelf' visit n2 /cart -b ~/cookies.n1
prints "^$(git rev-parse --short HEAD)$" visit n1 /cart -L -H 'RSC: 1' -o /dev/null -w '%header{x-nextjs-deployment-id}'
await 'error: 404' eval '! load_scripts n1 "$old_page" >/dev/null'

start_traffic shopper
@run skein scale
prints '^3$' eval 'node_of shop_web | sort -u | wc -l'
skein scale shop_web=3
require_no_failed_visit "scaling"

# Only the image's last stage changes, which saves a third "next build".
echo 'ENV BROKEN=1' >>Dockerfile
start_traffic old_tab
@run exit code
said 'rolled back' '^exit code 2$'
stop_traffic "a bad version"
for node in n1 n2 n3; do
	prints 'Version 2' visit $node /cart
	shopper $node >/dev/null
done

# Other commands need no RELEASE.
skein env set LOG_LEVEL=debug
prints '^debug$' skein exec web -- printenv LOG_LEVEL
