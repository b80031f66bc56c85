@skip go run ./cmd/release # compiles for six systems: test/machines makes a release for one
@skip sh install.sh # TestMachines installs that release

cluster 0
image app
skein service create -d --name web --replicas 0 app
local_ssh node
DOCKER_HOST=unix://$HOME/none
@run ssh://ann@node
said 'web +replicated'
