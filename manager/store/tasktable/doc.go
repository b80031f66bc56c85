// Package tasktable keeps a cluster's tasks in memory, compactly enough for millions, and reads and writes their part of a Raft snapshot.
// It holds no rules: package store, its only user, decides which changes are allowed, and locks.
//
// A task is a row of fixed size without pointers, so the garbage collector does not scan it. Rows are indexed by id, by service and slot,
// and by node. The table guarantees:
//
//   - [Table.Rollback] undoes every change since the last [Table.Commit].
//   - A [Snapshot] and a [Task] never change, whatever happens to the table.
//   - Tables with equal tasks write equal snapshots, whatever their histories. Row numbers do differ, so the order of [Table.Each] and
//     [Table.EachOfNode] must not reach replicated state.
//
// Files: change.go and query.go (writing, finding), task.go and ref.go (reading one task), table.go (pages, undo), index.go and lists.go
// (indexes), side.go (the parts of variable size), forms.go (what addresses of many tasks share), snapshot.go and columns_*.go (formats).
package tasktable
