package project

// AnnotationClusterImage is on the descriptor with which a daemon answers for a tag that was built, loaded or tagged in the cluster.
// Its value says which of these.
const AnnotationClusterImage = "skein.image.cluster"
