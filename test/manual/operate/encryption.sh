cluster 2
fill n1 "$CLUSTER-n1"

@run encryption=on
await 'n1 +.*n2 +direct, [0-9.]+ +yes' skein net paths
@run net paths
said 'n1 +.*n2 +direct, [0-9.]+ +yes'
await 'Encryption between nodes is on' skein net status

# Within the plain site, the same two nodes talk without encryption. The third node is outside it.
@run skein.site=
skein node update --label-add skein.site=falkenstein "$CLUSTER-n2"
@run plain-sites
await 'n1 +.*n2 +direct, [0-9.]+ +no' skein net paths
await 'n1 +.*n3 +direct, [0-9.]+ +yes' skein net paths
