@skip go run ./cmd/install # compiles for minutes: the step "clone" of test/release runs it
@skip sh install.sh # TestMachines installs a release with it

cluster 0
image app
skein service create -d --name web --replicas 0 app
local_ssh node
DOCKER_HOST=unix://$HOME/none
@run ssh://ann@node
said 'web +replicated'
