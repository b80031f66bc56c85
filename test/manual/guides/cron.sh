cluster 0
image backup 'echo saved'
@run cron ls
said 'backup +30 2 \* \* \*'
for _ in 1 2 3 4 5 6 7; do await . skein cron run backup; done # refused while the run of 2:30 lasts
@run cron history
said '^7 .*succeeded'
@run cron logs
said saved
@run cron run
prints '^8 .*succeeded' skein cron history backup
@run skein freeze
prints frozen skein cron ls

yaml cron: >compose.yaml
skein deploy shop
prints 'shop_backup.*Europe/Berlin' skein cron ls
