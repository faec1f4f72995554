package leased

import "testing"

func TestIsOtherService(t *testing.T) {
	const (
		cron    = "0::/system.slice/cron.service\n"
		login   = "0::/user.slice/user-1000.slice/session-3.scope\n"
		web     = "0::/system.slice/web.service\n"
		moved   = "0::/user.slice/user-1000.slice/user@1000.service/app.slice/run-7.scope\n"
		oldCron = "2:cpu:/\n1:name=systemd:/system.slice/cron.service\n"
	)
	for _, test := range []struct {
		own, other string
		want       bool
	}{
		{cron, web, true},
		{login, web, true},
		{oldCron, web, true},
		{cron, cron, false},
		{oldCron, oldCron, false},
		{cron, login, false}, // su can move a process of the job there
		{cron, moved, false}, // and so can systemd-run
		{"0::/\n", "0::/\n", false},
	} {
		if got := isOtherService(test.own, test.other); got != test.want {
			t.Errorf("isOtherService(%q, %q) = %v", test.own, test.other, got)
		}
	}
}
