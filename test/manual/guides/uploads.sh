start_s3
PATH=$PATH:$SKEIN_S3_PROGRAMS/conda/bin
unset "${!AWS_@}" # they lead to the S3 mock of the other pages
export S3_KEY=$s3_key S3_SECRET=$s3_secret AWS_EC2_METADATA_DISABLED=true
mkdir -p ~/.config/rclone
with_endpoint() { sed "s|https://s3.example.com|$s3_endpoint|"; }
for remote in store offsite; do
	code text '[store]' | with_endpoint | sed "s/store/$remote/; s/KEY/$S3_KEY/; s/SECRET/$S3_SECRET/"
done >~/.config/rclone/rclone.conf

# site NODE PATH [CURL-ARGUMENT...]
site() { curl -fsS -m 10 --resolve "shop.test:80:${NODE_ADDRESS%.*}.${1#n}" "http://shop.test$2" "${@:3}"; }
# upload NODE CONTENT [NAME] prints the replica that took the file. ~/accepted lists what the app must serve from then on.
upload() { site "$1" /upload -F "file=@-;filename=${3:-$2}.txt" <<<"$2" && echo "$2" >>~/accepted; }
# serves_all NODE prints the replica that has read every row and its file.
serves_all() { site "$1" /contents -o ~/served -w '%header{replica}\n' && diff ~/accepted ~/served; }
upload_same_name() { upload "$1" "photo-$(wc -l <~/accepted)" photo; }
# count_replicas COMMAND runs COMMAND through each node, and prints how many replicas have answered it so far.
count_replicas() {
	local node
	for node in n1 n2 n3; do "$1" $node >>~/"$1.replicas" || return 1; done
	sort -u ~/"$1.replicas" | wc -l
}
write_compose() { cat ~/db.yaml ~/web.yaml ~/volumes.yaml >compose.yaml; }

# The app on one machine. Its base image has the libraries that the page adds to the requirements.
cluster 0
database
mv compose.yaml ~/db.yaml
cp "$SKEIN_APPS_PACKAGES/python.tar" ~/django.tar
ln -s python3 ~/python
tar -rf ~/django.tar -C ~ --transform 's|^|./usr/bin/|S' python
tar -rf ~/django.tar -C "$SKEIN_DJANGO_LIBRARIES/usr/lib/python3/dist-packages" --transform 's|^\.|./libraries|S' --exclude=./django .
skein import -c 'ENV PATH=/usr/bin:/bin PYTHONPATH=/libraries AWS_EC2_METADATA_DISABLED=true' ~/django.tar django
cp -r "$REPOSITORY"/test/manual/testdata/django/. .
mkdir uploads
fill /srv/shop "$PWD"
yaml collectstatic >~/web.yaml
echo 'volumes: {pg: {}, static: {}}' >~/volumes.yaml
write_compose
skein deploy shop
skein exec shop_web -- python manage.py migrate --run-syncdb
upload n1 old
prints '^old$' cat uploads/old.txt
@run skein status

@skip machine add # TestMachines has SSH; development nodes stand in here
for node in n2 n3; do
	dev add --manager
	ip -n "skein-$CLUSTER-$node" route add default via "${NODE_ADDRESS%.*}.254"
	await ready skein node inspect -f '{{.Status.State}}' "$CLUSTER-$node"
done
@run skein status

code python WhiteNoise >>shop/settings.py
code dockerfile collectstatic >>Dockerfile
sed -i /static/d ~/web.yaml
echo 'volumes: {pg: {}}' >~/volumes.yaml
write_compose
@run skein deploy
prints teal site n1 /static/shop.css

yaml standby: >~/volumes.yaml
write_compose
@run skein deploy

# Uploads arrive after the first copy, all through the deploy, and before the second copy.
@run rclone copy /srv
upload n1 late
code python STORAGES | with_endpoint >>shop/settings.py
code python DEFAULT_FILE_STORAGE >>shop/settings.py
yaml S3_KEY >~/web.yaml
write_compose
while [ ! -e ~/stop ]; do
	upload n1 "during-$SECONDS" >/dev/null
	sleep 1
done &
uploader=$!
@run skein deploy
touch ~/stop
wait $uploader || fail "an upload failed during the switch to S3"
upload n1 new
refused 404 site n1 /link/late.txt -L
@run rclone check
said ' 0 differences'
rm -r uploads
serves_all n1
prints '^old$' site n1 /link/old.txt -L
refused 403 curl -fsS "$s3_endpoint/shop-uploads/old.txt"

@run rclone copy store:
rclone deletefile store:shop-uploads/old.txt
refused 404 site n1 /link/old.txt -L
@run --ignore-existing offsite:
serves_all n1

yaml replicas: >>~/web.yaml
write_compose
@run skein deploy
await 'shop_db runs .* survives' skein status shop
@run skein status
prints '^3$' eval 'node_of shop_web | sort -u | wc -l'
await '^3$' count_replicas upload_same_name
await '^3$' count_replicas serves_all

# A failover may lose the rows that are newer than the standby copy, so each power cut waits for a newer one.
has_standby_since() {
	local elapsed=$((SECONDS - $1))
	matches 'standby, ' skein volume ls --cluster && [[ $got =~ standby,\ ([0-9]+)s\ old ]] && ((BASH_REMATCH[1] + 1 < elapsed))
}

# Each machine dies once: that of the database, unless it has had its turn.
skein cluster set node.down-grace=0s
PATIENCE=$((PATIENCE + 300)) # the first failover waits until the new machines have run for five minutes
remaining=$'n1\nn2\nn3'
last_write=$SECONDS
while [ -n "$remaining" ]; do
	await '' has_standby_since $last_write
	database_node=$(node_of shop_db | sed "s/$CLUSTER-//")
	victim=$(grep -x "$database_node" <<<"$remaining" || head -n 1 <<<"$remaining")
	remaining=$(sed "/$victim/d" <<<"$remaining")

	dev kill "$victim"
	killed=$SECONDS
	for node in n1 n2 n3; do
		[ $node != "$victim" ] || continue
		on $node
		await . serves_all $node
		await teal site $node /static/shop.css
		await . upload $node "through-$node-without-$victim"
	done
	last_write=$SECONDS
	echo "[${SECONDS}s] $(wc -l <~/accepted) uploads, $((SECONDS - killed))s after the loss of $victim; the database was on $database_node"

	dev start "$victim"
	ip -n "skein-$CLUSTER-$victim" route replace default via "${NODE_ADDRESS%.*}.254"
	await ready skein node inspect -f '{{.Status.State}}' "$CLUSTER-$victim"
	await . serves_all "$victim"
	if [ "$victim" = "$database_node" ]; then
		await shop_pg skein volume rm --force --node "$CLUSTER-$victim" shop_pg
	fi
done
