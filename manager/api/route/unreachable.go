package route

// MessageUnreachable is what a node says of a task that does not listen where a route leads; the task's error has the details. Such a task is
// starting, has failed its update, or runs although the wait for the port is over.
const MessageUnreachable = "a route cannot reach it"

// ProblemUnreachable is in Status.Problems while such a task runs.
const ProblemUnreachable = "a task does not listen where a route of the service leads: see skein why"
