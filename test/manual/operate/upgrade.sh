cluster 0

@run swarm upgrade
@run --finish

@skip --plan # needs SSH and a second release; TestMachines/upgrade upgrades a cluster of the last release
@skip skein upgrade # the same
@skip ansible-playbook # needs the reader's playbook
@skip ./dist-0.16.0 # names a release that stands for the reader's former one
@skip skein-0.16.0 # the same
@skip node ls # needs systemd and a second release
