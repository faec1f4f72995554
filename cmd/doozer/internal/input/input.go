// Package input reads what a person names: a local file or standard input, in whatever form an editor or another program has left it.
package input

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"unicode/utf8"

	"github.com/ha/doozerd/cmd/doozer/internal/console"
	"github.com/ha/doozerd/internal/sys/localfile"
	"github.com/ha/doozerd/internal/wire"
)

// Stdio is the name that stands for standard input or output.
const Stdio = "-"

// maxBody is the longest body that a request can hold. The limit of the server is usually far lower.
const maxBody = wire.MaxFrame - wire.FrameSlack

// DisplayName returns the name of a local file for messages.
func DisplayName(name string) string {
	if name == Stdio {
		return "standard input"
	}
	return name
}

// NameError adds the name of the local file to err, unless it is there.
func NameError(name string, err error) error {
	if errors.As(err, new(*fs.PathError)) {
		return err
	}
	return fmt.Errorf("%s: %w", DisplayName(name), err)
}

// Body reads a body from a local file, or from standard input for "-". Since that may block, it also returns when ctx ends.
func Body(ctx context.Context, con console.Console, name string) ([]byte, error) {
	source := func() ([]byte, error) { return ReadFile(name) }
	if name == Stdio {
		announceStdin(con)
		source = func() ([]byte, error) {
			body, err := readLimited(con.Stdin)
			if err != nil {
				err = fmt.Errorf("cannot read the body from standard input: %w", err)
			}
			return body, err
		}
	}
	body, err := console.Until(ctx, source)
	if err == nil && len(body) > maxBody {
		err = fmt.Errorf("the body is larger than %d bytes, the most a request can hold", maxBody)
	}
	return body, err
}

// Text reads what a person has written, as Body and Decode do. A warning says so if it is not UTF-8.
func Text(ctx context.Context, con console.Console, name string) (string, error) {
	raw, err := Body(ctx, con, name)
	if err != nil {
		return "", err
	}
	return decodeAndWarn(con, name, raw)
}

func decodeAndWarn(con console.Console, name string, raw []byte) (string, error) {
	text, err := Decode(raw)
	if err != nil {
		return "", NameError(name, err)
	}
	if !utf8.ValidString(text) {
		con.Warn("%s is not in UTF-8: its bytes stay as they are", DisplayName(name))
	}
	return text, nil
}

// TextUntil is Text for standard input. It reads no further than the line for which isLast returns true.
func TextUntil(ctx context.Context, con console.Console, isLast func(line string) bool) (string, error) {
	announceStdin(con)
	raw, err := console.Until(ctx, func() (raw []byte, err error) {
		lines := bufio.NewReader(io.LimitReader(plainText(con.Stdin), maxBody+1))
		for {
			line, err := lines.ReadString('\n')
			raw = append(raw, line...)
			if err != nil || isLast(line) {
				return raw, err
			}
		}
	})
	if len(raw) > maxBody {
		err = tooLarge(wire.MaxFrame)
	}
	if err != nil && err != io.EOF {
		return "", NameError(Stdio, err)
	}
	return decodeAndWarn(con, Stdio, raw)
}

// IsRedirected reports whether standard input is a pipe or a file, and not a terminal or /dev/null.
func IsRedirected(con console.Console) bool {
	file, ok := con.Stdin.(*os.File)
	if !ok {
		return false
	}
	info, err := file.Stat()
	return err == nil && info.Mode()&fs.ModeDevice == 0
}

// announceStdin says on a terminal that doozer waits for input.
func announceStdin(con console.Console) {
	if con.Terminal.Stdin && con.Terminal.Stderr {
		fmt.Fprintln(con.Stderr, "Reading from the terminal: end with Ctrl-D on a new line.")
	}
}

// ReadFile reads a local file. Its errors name it. What is too long for a request is cut off behind that limit.
func ReadFile(name string) ([]byte, error) {
	f, err := localfile.OpenReader(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return readLimited(f)
}

// readLimited reads at most maxBody+1 bytes.
func readLimited(r io.Reader) ([]byte, error) { return io.ReadAll(io.LimitReader(r, maxBody+1)) }
