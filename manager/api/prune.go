package api

// FilterEndedTasks, if it is "true", has POST /containers/prune free the writable layers of ended tasks, and remove no container.
const FilterEndedTasks = "skein-ended-tasks"
