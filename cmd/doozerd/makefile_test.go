package main

import (
	"net/netip"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/bmizerany/assert"
)

// A first try must not open ports to the network.
func TestMakeRunListensLocally(t *testing.T) {
	makefile, err := os.ReadFile("../../Makefile")
	assert.Equal(t, nil, err)
	run := regexp.MustCompile(`(?m)^run:.*\n\tbin/doozerd (.*)$`).FindSubmatch(makefile)
	assert.Equal(t, 2, len(run))
	o := optionsOf(t, strings.Fields(string(run[1]))...)
	web, _ := o.WebAddr()
	for _, addr := range []string{o.Name, web} {
		bound, err := netip.ParseAddrPort(addr)
		assert.Equal(t, nil, err)
		assert.T(t, bound.Addr().IsLoopback(), addr)
	}
}
