cluster 0
image shop/web
skein service create -d --name web --replicas 2 -l skein.resources.mode=recommend shop/web
@run service update
skein service update -d --label-add skein.autoscale.cooldown=5s --label-add skein.autoscale.warmup=1s web
await '^1/1' replicas web # it is idle
await web skein decision ls
@run autoscale ls
said '^web +./1 +1 +20'
@run autoscale resources
said '^web +recommend'
@run autoscale inspect
said '"Max": 20'
@run decision ls
said web

yaml timezone >compose.yaml
skein deploy --detach shop
await '^(2/2|6/6)' replicas shop_web # by the time of day
