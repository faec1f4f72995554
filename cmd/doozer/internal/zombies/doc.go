// Package zombies does the duty of process 1 in a container: it reaps orphans. It must never take the exit status of a child
// for which other code waits.
package zombies
