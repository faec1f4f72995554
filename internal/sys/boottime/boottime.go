// Package boottime has a clock that goes on while the process is stopped and while the machine sleeps. The clock of package time
// stands still while the machine sleeps. Sessions need this one: see doc/dev/sessions.md.
//
// No clock of a virtual machine counts the time during which its host has stopped the machine.
package boottime
