package faults

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/ha/doozerd/client"
)

// Render lets doozer render follow two files that always change in one transaction. It must get each new state, also after a
// jump, and never show half of one.
func Render(ctx context.Context, s *Site) (Checks, error) {
	dir, template := s.NewName(appsDir+"/config"), filepath.Join(s.Dir, s.NewName("template"))
	if err := os.WriteFile(template, fmt.Appendf(nil, "{{get %q}} {{get %q}}\n", dir+"/a", dir+"/b"), 0o600); err != nil {
		return Checks{}, err
	}
	var renders []*program
	for range 2 { // each chooses its server at random
		file := filepath.Join(s.Dir, s.NewName("rendered"))
		renders = append(renders, s.startProgram(ctx, s.Bins.Doozer, "render", "-template", template, "-reload", "cat "+file+" >>"+file+".all", dir, file))
	}
	check := func() error {
		value := s.NewName("value")
		err := s.do(dir+" is written", func(ctx context.Context, cl *client.Client) error {
			_, err := cl.Txn().Set(dir+"/a", client.Clobber, []byte(value)).Set(dir+"/b", client.Clobber, []byte(value)).Commit(ctx)
			return err
		})
		if err != nil {
			return err
		}
		for _, p := range renders {
			file := p.cmd.Args[len(p.cmd.Args)-1]
			if err := p.await("writes "+value, func() bool { return contentOf(file) == value+" "+value+"\n" }); err != nil {
				return err
			}
			for line := range strings.Lines(contentOf(file + ".all")) {
				if a, b, _ := strings.Cut(line, " "); strings.HasSuffix(line, "\n") && a+"\n" != b {
					return fmt.Errorf("doozer render has written half of a transaction: %q", line)
				}
			}
		}
		return nil
	}
	return Checks{During: check, Round: check, Lasts: Jumped}, check()
}
