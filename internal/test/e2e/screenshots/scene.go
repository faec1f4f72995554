package main

import (
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"strings"
	"time"

	"github.com/ha/doozerd/internal/test/e2e"
	"github.com/ha/doozerd/internal/test/e2e/browser"
	"github.com/ha/doozerd/internal/test/e2e/raw"
)

// files are written in this order.
var files = [][2]string{
	{"/app/web/config", `{"listen":":8080","workers":8,"tls":{"cert":"/etc/ssl/web.pem","min":"1.2"},"features":["search"],"limits":{"body":1048576,"rate":200}}`},
	{"/app/web/replicas", "3"},
	{"/app/api/config", `{"listen":":9090","pool":32,"timeout":"5s"}`},
	{"/app/api/replicas", "5"},
	{"/app/api/feature.search", "on"},
	{"/app/api/db_password", "example"},
	{"/keys/signing", "\x00\x01\x9a\xf3PEM-less key, binary\x00\xde\xad\xbe\xef" + strings.Repeat("\x17\x2a\xfe\x80", 24)},
	{"/lock/deploy", "10.0.3.17:5120"},
	{"/lock/migrate", ""},
	{"/motd", "Deploys are frozen until Monday 09:00.\nAsk in #ops before touching /app/web.\n"},
	{"/service/master", "10.0.1.2:8080"},
	{"/service/web/10.0.1.1", "up since 2026-11-21T08:14:00Z"},
	{"/service/web/10.0.1.2", "up since 2026-11-21T08:14:02Z"},
	{"/service/web/10.0.1.3", "up since 2026-11-23T17:40:51Z"},
	{"/app/web/config", `{"listen":":8080","workers":12,"tls":{"cert":"/etc/ssl/web.pem","min":"1.2"},"features":["search"],"limits":{"body":1048576,"rate":200}}`},
	{"/app/web/config", `{"listen":":8080","workers":12,"tls":{"cert":"/etc/ssl/web.pem","min":"1.3"},"features":["search","export"],"limits":{"body":1048576,"rate":500}}`},
	{"/app/web/replicas", "4"},
}

func set(c *raw.Conn, path, value string) error {
	_, err := c.Callf("SET path=%s rev=-1 value=%q", path, value)
	return err
}

func fill(c *raw.Conn) error {
	for _, f := range files {
		if err := set(c, f[0], f[1]); err != nil {
			return err
		}
	}
	return nil
}

// change changes two files, so that the page highlights them.
func change(s *scene) error {
	if err := set(s.conn, "/app/api/feature.export", "canary"); err != nil {
		return err
	}
	if err := set(s.conn, "/app/api/replicas", "6"); err != nil {
		return err
	}
	return s.page.WaitFor(`document.querySelectorAll(".row.hot").length >= 2`)
}

// busy makes a varying load until the plots have some points.
func busy(s *scene) error {
	end := time.Now().Add(26 * time.Second)
	for i := 0; time.Now().Before(end); i++ {
		round := 1 + (i/8%7)*(i/8%5)
		for range round {
			if err := set(s.conn, "/app/web/replicas", fmt.Sprint(i%5)); err != nil {
				return err
			}
			for range 3 {
				if _, err := s.conn.Callf("GET path=/app/web/config"); err != nil {
					return err
				}
			}
		}
		if _, err := browser.Eval[bool](s.page, "new Promise((done) => setTimeout(done, 60, true))"); err != nil {
			return err
		}
	}
	return s.page.WaitFor(`document.querySelector(".plot .line")`)
}

// three adds two nodes and a load.
func three(s *scene) error {
	if err := s.join(); err != nil {
		return err
	}
	return busy(s)
}

// kills adds two nodes, kills some of them, and shows a page.
func kills(n int, path, then string) func(*scene) error {
	return func(s *scene) error {
		if err := s.join(); err != nil {
			return err
		}
		for _, node := range s.more[:n] {
			if err := node.Kill(); err != nil {
				return err
			}
		}
		if err := s.page.Go(path); err != nil {
			return err
		}
		return waits(then)(s)
	}
}

// join adds two nodes, which become voters. The page must be that of the cluster.
func (s *scene) join() error {
	for i := range 2 {
		n, err := s.bins.Start(e2e.Options{Flags: []string{"-c", "prod", "-a", s.node.Addr, "-pulse", "1"}})
		if err != nil {
			return err
		}
		s.more = append(s.more, n)
		if err := set(s.conn, fmt.Sprintf("/ctl/cal/%d", i+1), ""); err != nil {
			return err
		}
		if err := s.page.WaitFor(fmt.Sprintf(`document.querySelectorAll(".role.voter").length === %d`, i+2)); err != nil {
			return fmt.Errorf("%w\n%s", err, n.Stderr())
		}
	}
	return nil
}

// kill kills the node, and waits until the page says so.
func kill(s *scene) error {
	if err := s.node.Kill(); err != nil {
		return err
	}
	return s.page.WaitFor(`document.querySelector("#state.lost")`)
}

// scroll makes a large directory, and scrolls to its middle.
func scroll(s *scene) error {
	const files = 100000
	done := make(chan error, 1)
	go func() {
		for range files {
			if _, err := s.conn.Recv(); err != nil {
				done <- err
				return
			}
		}
		done <- nil
	}()
	for i := range files {
		if err := s.conn.Send(fmt.Sprintf("SET path=/many/%06d rev=-1 value=%q", i, fmt.Sprintf("the value of %d", i))); err != nil {
			return err
		}
	}
	if err := <-done; err != nil {
		return err
	}
	if err := s.page.Go("/many"); err != nil {
		return err
	}
	if err := s.page.WaitFor(`document.querySelector("#state.live") && document.querySelector(".rows").scrollHeight > 2e6`); err != nil {
		return err
	}
	if _, err := browser.Eval[float64](s.page, `document.querySelector(".rows").scrollTop = 1.35e6`); err != nil {
		return err
	}
	return s.page.WaitFor(`document.querySelector(".row[data-path='/many/050000']") && !document.querySelector(".row.waiting")`)
}

// conflict changes a file while the page edits it.
func conflict(s *scene) error {
	if err := clicks(`[data-key="edit"]`, "textarea")(s); err != nil {
		return err
	}
	if err := s.page.Type("textarea", "Or call 555-0199.\n"); err != nil {
		return err
	}
	if err := set(s.conn, "/motd", "Deploys are frozen until Tuesday 12:00.\nAsk in #ops before touching /app/web.\n"); err != nil {
		return err
	}
	return waits(".choice")(s)
}

// disks shows three hosts whose writes wait for their disks. One of them has crashed.
func disks(s *scene) error {
	dir, err := os.MkdirTemp("", "disks-")
	if err != nil {
		return err
	}
	s.dir = dir
	var addrs, list []string
	for range 3 {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return err
		}
		addrs, list = append(addrs, l.Addr().String()), append(list, "-a", l.Addr().String())
		l.Close()
	}
	started := make(chan error, len(addrs))
	s.more = make([]*e2e.Node, len(addrs))
	for i, addr := range addrs {
		file := fmt.Sprintf("%s/journal%d", dir, i)
		go func() {
			n, err := s.bins.Start(e2e.Options{Flags: append([]string{"-c", "prod", "-w", "127.0.0.1:0", "-l", addr, "-pulse", "1", "-durable", "-recover", file}, list...)})
			s.more[i] = n
			started <- err
		}()
		j := exec.Command(s.bins.Doozer, "-a", "doozer:?ca="+addr, "journal", file)
		if err := j.Start(); err != nil {
			return err
		}
		s.clients = append(s.clients, j)
	}
	for range addrs {
		if err := <-started; err != nil {
			return err
		}
	}
	c, err := raw.Dial(addrs[0], e2e.Patience)
	if err != nil {
		return err
	}
	defer c.Close()
	if err := fill(c); err != nil { // the first write finds out which disks there are
		return err
	}
	if s.page, err = s.browser.Open(s.more[0].Web, laptop); err != nil {
		return err
	}
	if err := s.page.Go("/_/cluster"); err != nil {
		return err
	}
	if err := s.page.WaitFor(`document.querySelectorAll('td[data-title="Fsync"]').length === 3 && !document.querySelector(".late")`); err != nil {
		return err
	}
	if err := errors.Join(s.clients[2].Process.Kill(), s.more[2].Kill()); err != nil {
		return err
	}
	return waits(`td[data-title="State"] .late`)(s)
}

// deadDisk kills one of three durable nodes.
func deadDisk(s *scene) error {
	if err := disks(s); err != nil {
		return err
	}
	if err := s.more[2].Kill(); err != nil {
		return err
	}
	return s.page.WaitFor(`document.querySelector("#banner.ill") && document.querySelectorAll(".health > ul > li").length === 1`)
}
