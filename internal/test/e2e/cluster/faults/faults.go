package faults

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/ha/doozerd/internal/test/e2e/cluster"
)

// A Fault is something that happens to a cluster, or that its operator does. After Heal, the cluster must get healthy by
// itself. Either step may be nil.
type Fault struct {
	Name         string
	Inject, Heal Step
	Needs        func(*Site) bool // whether it is possible at a site; nil: always
}

// A Step gets the members in an order that is the same during a round.
type Step func(s *Site, order []int) error

// Do runs a step, unless it is nil.
func (step Step) Do(s *Site, order []int) error {
	if step == nil {
		return nil
	}
	return step(s, order)
}

// Steps returns a step that runs others in turn.
func Steps(steps ...Step) Step {
	return func(s *Site, order []int) error {
		for _, step := range steps {
			if err := step.Do(s, order); err != nil {
				return err
			}
		}
		return nil
	}
}

// Wait lets time pass, and WaitUpTo a random time.
func Wait(d time.Duration) Step {
	return func(s *Site, _ []int) error { s.Pause(d); return nil }
}

func WaitUpTo(d time.Duration) Step {
	return func(s *Site, _ []int) error { s.Pause(s.UpTo(d)); return nil }
}

// Healthy waits until the cluster is.
func Healthy(s *Site, _ []int) error { return s.AwaitHealth() }

// IsPossible reports whether the fault can happen at a site.
func (f Fault) IsPossible(s *Site) bool { return f.Needs == nil || f.Needs(s) }

// Named returns the fault with another name.
func (f Fault) Named(name string) Fault {
	f.Name = name
	return f
}

// Then returns the fault with more steps before it is healed.
func (f Fault) Then(steps ...Step) Fault {
	f.Inject = Steps(f.Inject, Steps(steps...))
	return f
}

// And returns a fault during which another one comes and goes.
func (f Fault) And(inner Fault) Fault {
	return Fault{
		Name: f.Name + ", and " + inner.Name, Inject: Steps(f.Inject, inner.Inject), Heal: Steps(inner.Heal, f.Heal),
		Needs: func(s *Site) bool { return f.IsPossible(s) && inner.IsPossible(s) },
	}
}

// If returns the fault with another condition.
func (f Fault) If(needs func(*Site) bool) Fault {
	before := f
	f.Needs = func(s *Site) bool { return before.IsPossible(s) && needs(s) }
	return f
}

// A Target selects the hosts of a fault.
type Target struct {
	name string
	of   func(order []int) []int
}

// The targets. Another is not One, and Minority is not a part of Quorum.
var (
	One      = Target{"one host", func(order []int) []int { return order[:1] }}
	Another  = Target{"another", func(order []int) []int { return order[1:2] }}
	Minority = Target{"a minority", func(order []int) []int { return order[:(len(order)-1)/2] }}
	Quorum   = Target{"a quorum", func(order []int) []int { return order[(len(order)-1)/2:] }}
	All      = Target{"every host", func(order []int) []int { return order }}
)

// Host is always the same target.
func Host(n int) Target { return Target{fmt.Sprint("host ", n), func([]int) []int { return []int{n} }} }

// step returns a step that does something to the target.
func (t Target) step(do func(s *Site, hosts ...int) error) Step {
	return func(s *Site, order []int) error { return do(s, t.of(order)...) }
}

// Start starts the hosts of a target.
func Start(t Target) Step {
	return t.step(func(s *Site, hosts ...int) error { s.Start(hosts...); return nil })
}

// Killed is a crash of processes.
func Killed(t Target) Fault {
	kill := func(s *Site, hosts ...int) error { s.Kill(hosts...); return nil }
	return Fault{Name: t.name + " is killed", Inject: t.step(kill), Heal: Start(t)}
}

// Stopped is SIGTERM. The nodes stay down.
func Stopped(t Target) Fault {
	stop := func(s *Site, hosts ...int) error { return s.Stop(false, hosts...) }
	return Fault{Name: t.name + " is stopped", Inject: t.step(stop), Heal: Start(t)}
}

// Restarted is SIGTERM to all of the target at once. Each node is started as soon as it has ended.
func Restarted(t Target) Fault {
	return Fault{Name: t.name + " is restarted", Inject: t.step(func(s *Site, hosts ...int) error { return s.Stop(true, hosts...) })}
}

// InTurn lets a fault happen to one member after the other, with a step after each.
func InTurn(name string, fault func(Target) Fault, between Step) Fault {
	return Fault{Name: name, Needs: fault(One).Needs, Inject: func(s *Site, order []int) error {
		for _, n := range order {
			f := fault(Host(n))
			if err := Steps(f.Inject, f.Heal, between)(s, order); err != nil {
				return err
			}
		}
		return nil
	}}
}

// Frozen is SIGSTOP.
func Frozen(t Target) Fault {
	send := func(sig syscall.Signal) Step {
		return t.step(func(s *Site, hosts ...int) error { s.Signal(sig, hosts...); return nil })
	}
	return Fault{Name: t.name + " is frozen", Inject: send(syscall.SIGSTOP), Heal: send(syscall.SIGCONT)}
}

// CutOff hosts reach nobody, not even clients.
func CutOff(t Target) Fault { return blocked(t, "is cut off", "cut", everybody) }

// Partitioned hosts do not reach the other members. Clients still reach them.
func Partitioned(t Target) Fault { return blocked(t, "is partitioned", "cut", allPeers) }

// Deaf hosts receive nothing from the other members, and Mute ones send them nothing.
func Deaf(t Target) Fault { return blocked(t, "is deaf to its peers", "deaf", allPeers) }
func Mute(t Target) Fault { return blocked(t, "is mute to its peers", "mute", allPeers) }

// Hosts that are CutFromClients still reach the other members. Those that are MuteToClients also get requests, but their
// answers are lost.
func CutFromClients(t Target) Fault { return blocked(t, "is cut from its clients", "cut", allClients) }
func MuteToClients(t Target) Fault  { return blocked(t, "is mute to its clients", "mute", allClients) }

// Delayed hosts get what the other members send 0.15 s late, as after a lost packet. They still count as working.
func Delayed(t Target) Fault {
	lag := func(delay time.Duration) Step {
		return t.step(func(s *Site, hosts ...int) error {
			for _, n := range hosts {
				s.Cluster.SetLag(n, delay)
			}
			return nil
		})
	}
	hasLines := func(s *Site) bool { return s.Cluster.Lines }
	return Fault{Name: t.name + " is delayed", Inject: lag(150 * time.Millisecond), Heal: lag(0), Needs: hasLines}
}

// clientHost is the number of this machine, where the clients run, in the network of doc/firedrill.sh.
const clientHost = "254"

// A farSide returns whom some hosts no longer reach, as the last arguments of a function of doc/firedrill.sh.
type farSide func(s *Site, hosts []int) []string

func everybody(*Site, []int) []string  { return []string{""} }
func allClients(*Site, []int) []string { return []string{clientHost} }

func allPeers(s *Site, hosts []int) (others []string) {
	for _, n := range without(cluster.UpTo(s.Cluster.Hosts), hosts...) {
		others = append(others, strconv.Itoa(n))
	}
	return others
}

// blocked returns a fault of the network, by a function of doc/firedrill.sh.
func blocked(t Target, what, function string, far farSide) Fault {
	block := func(s *Site, hosts ...int) error {
		s.suffer(unreachable, hosts...)
		var script strings.Builder
		for _, n := range hosts {
			for _, other := range far(s, hosts) {
				fmt.Fprintln(&script, function, n, other)
			}
		}
		_, err := s.Cluster.Sh(script.String())
		return err
	}
	return Fault{Name: t.name + " " + what, Inject: t.step(block), Heal: t.step(reconnect), Needs: hasNetwork}
}

// Separated is a fault of the link between two hosts.
func Separated(a, b int) Fault {
	cut := func(s *Site, _ []int) error {
		s.suffer(unreachable, a, b)
		_, err := s.Cluster.Sh(fmt.Sprint("cut ", a, " ", b))
		return err
	}
	return Fault{Name: fmt.Sprintf("hosts %d and %d do not hear each other", a, b), Inject: cut, Heal: Host(a).step(reconnect), Needs: hasNetwork}
}

func reconnect(s *Site, hosts ...int) error {
	_, err := s.Cluster.Sh("heal " + strings.Trim(fmt.Sprint(hosts), "[]"))
	return err
}

// PowerCut also takes what the disks have not stored.
func PowerCut(t Target) Fault {
	return Fault{Name: t.name + " loses power", Inject: t.step((*Site).CutPower), Heal: Start(t)}
}

// VolumeLost is a crash after which the hosts have empty volumes. A new host at the old address is the same.
func VolumeLost(t Target) Fault {
	return Killed(t).Then(t.step((*Site).Empty)).Named(t.name + " loses its volume")
}

// DiskStalls lets all writes to the disks wait.
func DiskStalls(t Target) Fault {
	freeze := func(s *Site, hosts ...int) error {
		s.suffer(unreachable, hosts...)
		return s.eachDisk(hosts, (*disk).freeze)
	}
	thaw := func(s *Site, hosts ...int) error { return s.eachDisk(hosts, (*disk).thaw) }
	return Fault{Name: "the disk of " + t.name + " stalls", Inject: t.step(freeze), Heal: t.step(thaw), Needs: (*Site).hasDisks}
}

// DiskFails lets each write of the nodes to a file fail.
func DiskFails(t Target) Fault {
	limit := func(size string) Step {
		return t.step(func(s *Site, hosts ...int) (err error) {
			s.suffer(unreachable, hosts...)
			for _, n := range hosts {
				err = errors.Join(err, run("prlimit", "--fsize="+size+":", "--pid", strconv.Itoa(s.Cluster.PID(n))))
			}
			return err
		})
	}
	return Fault{Name: "the disk of " + t.name + " fails", Inject: limit("1"), Heal: limit("unlimited"), Needs: hasJournals}
}

func hasNetwork(*Site) bool    { return cluster.HaveHosts() }
func hasJournals(s *Site) bool { return s.Storage != Memory }
func isDurable(s *Site) bool   { return s.Storage == Durable }

func without(hosts []int, others ...int) []int {
	return slices.DeleteFunc(slices.Clone(hosts), func(n int) bool { return slices.Contains(others, n) })
}
