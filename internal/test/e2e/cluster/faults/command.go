package faults

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/ha/doozerd/internal/test/e2e"
	"github.com/ha/doozerd/internal/test/e2e/cluster"
)

// A Command is what one target of the Makefile runs. It defines its options, and returns the function that uses them.
type Command func(*flag.FlagSet) func(bins e2e.Binaries, seed uint64) error

// Main runs the command that the first argument names, in namespaces of its own.
func Main(commands map[string]Command) {
	if len(os.Args) > 1 && os.Args[1] == holderCommand {
		fmt.Fprintln(os.Stderr, runHolder(os.Args[2:]))
		os.Exit(1)
	}
	if len(os.Args) < 2 || commands[os.Args[1]] == nil {
		fmt.Fprintf(os.Stderr, "The first argument is one of %v. -h after it lists its options.\n", slices.Sorted(maps.Keys(commands)))
		os.Exit(2)
	}
	flags := flag.NewFlagSet(os.Args[1], flag.ExitOnError)
	seed := flags.Uint64("seed", uint64(time.Now().UnixMilli()), "of the random choices")
	programs := flags.String("programs", "", "test the doozerd and doozer in this directory, and build none")
	play := commands[os.Args[1]](flags)
	_ = flags.Parse(os.Args[2:]) // it exits after an error
	err := cluster.EnterNamespaces()
	if err == nil {
		err = withPrograms(*programs, func(bins e2e.Binaries) error {
			fmt.Println("seed", *seed)
			return play(bins, *seed)
		})
	}
	if err != nil {
		fmt.Fprintf(os.Stderr, "%s: %v\n", os.Args[1], err)
		os.Exit(1)
	}
}

func withPrograms(dir string, do func(e2e.Binaries) error) error {
	if dir == "" {
		return e2e.WithPrograms(do)
	}
	dir, err := filepath.Abs(dir)
	if err != nil {
		return err
	}
	return do(e2e.Binaries{Doozerd: filepath.Join(dir, "doozerd"), Doozer: filepath.Join(dir, "doozer")})
}
