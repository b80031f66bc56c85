@skip nvidia-ctk # needs a GPU; this file names an ordinary device
mkdir -p /etc/cdi /etc/docker/plugins
cat >/etc/cdi/nvidia.yaml <<'END'
cdiVersion: 0.6.0
kind: nvidia.com/gpu
devices:
  - {name: "0", containerEdits: {deviceNodes: [{path: /dev/nvidia0, hostPath: /dev/null}]}}
  - {name: "1", containerEdits: {deviceNodes: [{path: /dev/nvidia1, hostPath: /dev/zero}]}}
END
echo "$VOLUME_PLUGIN" >/etc/docker/plugins/folders.spec
fill 'skein daemon' 'cluster 0'
@run skein daemon

image app 'echo found /dev/nvidia* /data/* /tools/sh*'
@run --gpus all
said 'nvidia0 /dev/nvidia1'
@run --device
said 'nvidia0 /data'

busybox nc -ll -p 514 -e sh -c 'cat >>collected' &
await :514 ss -ltn
@run --log-driver
await "$(docker ps -l --format '{{.Names}}').*found" cat collected

image tools:1
@run type=image
said '/tools/sh '

fill NAME folders
@run --volume-driver
said /data/key

image app 'echo found /dev/nvidia* /data/*; sleep 1d'
@run --generic-resource
await 'found /dev/nvidia[01] /data' docker service logs "$(docker service ls -q)"
docker service rm "$(docker service ls -q)"
@run volume-driver=NAME
await /data/key docker service logs "$(docker service ls -q)"

@skip --storage-opt # these need a kernel with project quotas: test/vm tries both options in one
