package faults

import (
	"io"
	"net"
	"time"
)

// balancerIP is the address of the load balancer. The certificate of each host has it, too.
const balancerIP = "127.0.0.1"

// checkDelay is how long the load balancer takes to notice that a host has a fault.
const checkDelay = 2 * time.Second

// startBalancer starts a load balancer in front of the members. Like HAProxy, it gives them new connections in turn, and
// leaves an open connection with its host whatever happens to that.
func (s *Site) startBalancer() (err error) {
	s.balancer, err = net.Listen("tcp", balancerIP+":0")
	if err != nil {
		return err
	}
	go func() {
		for turn := 0; ; turn++ {
			front, err := s.balancer.Accept()
			if err != nil {
				return
			}
			go s.forward(front, turn)
		}
	}()
	return nil
}

// BalancerAddr returns the address of the load balancer of [Spec.Balancer].
func (s *Site) BalancerAddr() string { return s.balancer.Addr().String() }

func (s *Site) forward(front net.Conn, turn int) {
	defer front.Close()
	s.mu.Lock()
	isNoticed := time.Since(s.harm.at) > checkDelay
	s.mu.Unlock()
	hosts := s.Members()
	if isNoticed {
		hosts = s.intact()
	}
	for k := range hosts {
		back, err := net.DialTimeout("tcp", s.Cluster.Addr(hosts[(turn+k)%len(hosts)]), requestTimeout)
		if err != nil {
			continue
		}
		go func() {
			_, _ = io.Copy(back, front)
			back.Close()
		}()
		_, _ = io.Copy(front, back)
		return
	}
}
