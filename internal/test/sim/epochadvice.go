package sim

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/ha/doozerd/internal/ctl"
)

// Some moves of disks need the operator, who then does only what a status says.

// operatorPatience is how long the operator waits for the cluster before each look at the status.
const operatorPatience = 12 * time.Second

var (
	advisedList  = regexp.MustCompile(`restart doozerd with -a (\S+) on each`)
	advisedHosts = regexp.MustCompile(`bring back (\S+), which may still have the original`)
)

func (d *epochs) followMoveAdvice() {
	if !d.hasMoved || d.w.now-d.readStatus < operatorPatience {
		return
	}
	d.readStatus = d.w.now
	for _, asked := range d.hosts {
		if !asked.runs() {
			continue
		}
		problems := fmt.Sprint(asked.process.stepper.Status().Problems)
		if found := advisedList.FindStringSubmatch(problems); found != nil {
			d.restartWith(strings.Split(found[1], ","), asked)
		}
		if found := advisedHosts.FindStringSubmatch(problems); found != nil {
			d.bringBack(strings.Split(found[1], ","))
		}
	}
}

// restartWith gives a list to those of its hosts that the adviser reaches.
func (d *epochs) restartWith(list []string, adviser *host) {
	for _, h := range d.hosts {
		isReached := h.runs() && d.cuts[[2]*host{adviser, h}] == 0
		if isReached && slices.Contains(list, h.addr) && ctl.JoinHosts(h.process.attach) != ctl.JoinHosts(list) {
			d.w.trace("%v gets the advised list %v", h, list)
			h.list = list
			d.restartNow([]*host{h})
			h.list = nil
		}
	}
}

func (d *epochs) bringBack(addrs []string) {
	for _, h := range d.hosts {
		if slices.Contains(addrs, h.addr) {
			maps.DeleteFunc(d.cuts, func(pair [2]*host, _ int) bool { return slices.Contains(pair[:], h) })
			d.applyCuts()
			d.start(h)
		}
	}
}
