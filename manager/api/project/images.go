package project

// AnnotationClusterImage is on the descriptor with which a daemon answers for a tag that was built, loaded or tagged in the cluster.
// Its value says which of these.
const AnnotationClusterImage = "skein.image.cluster"

// ClusterImageBuilt is the value of AnnotationClusterImage for a build.
const ClusterImageBuilt = "build"

// AnnotationRegistryNotAsked is on that descriptor too if a manager gave the name, which then hides the registry's image. For a name
// that a worker gave, the registry is asked first.
const AnnotationRegistryNotAsked = "skein.image.registry-not-asked"
