// Package reaper makes sure that no process outlives the test binary that has started it, even if that binary panics,
// times out or is killed. Only Linux can do that.
//
// Cleanup functions do not run in these cases, and a parent-death signal reaches no grandchild. So [Supervise] puts
// two supervisors above the tests:
//
//	go test ──► outer supervisor ──► inner supervisor ──► tests ──► daemons, shells, browsers
//
// Each supervisor inherits the orphans below it, and kills them when its child has exited. The inner one also does so
// when the outer one dies. It has a process group of its own, so a signal to the group of go test spares it.
package reaper
