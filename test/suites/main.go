// Suites runs controller-runtime's own tests on harktest and on a real API
// server, and prints how many pass on each.
//
//	go run ./test/suites [-quick] [-run REGEXP] [-folder DIR] [-real DIR]
//
// The last line says how many of the tests that pass on the real server pass on harktest
// too. The exit status is 1 if fewer than 99.5 % do, or if a suite has fewer than its
// floor in list.go.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"regexp"
	"syscall"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	var o options
	flag.BoolVar(&o.quick, "quick", false, "run only the suites that take seconds")
	flag.StringVar(&o.filter, "run", "", "run only the suites whose names match this `regexp`")
	flag.StringVar(&o.folder, "folder", "", "keep sources, test programs, logs and the results of the real server in this `folder`, and use those that are there")
	flag.StringVar(&o.real, "real", "", "`folder` of the real kube-apiserver and etcd")
	flag.Parse()
	if err := run(ctx, o, os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "suites:", err)
		os.Exit(1)
	}
}

type options struct {
	quick                bool
	filter, folder, real string
}

func run(ctx context.Context, o options, out io.Writer) error {
	filter, err := regexp.Compile(o.filter)
	if err != nil {
		return fmt.Errorf("-run: %w", err)
	}
	var chosen []suite
	for _, s := range list {
		if (s.quick || !o.quick) && filter.MatchString(s.name) {
			chosen = append(chosen, s)
		}
	}
	if len(chosen) == 0 {
		return errors.New("no suite has a name that matches -run")
	}
	if o.folder == "" {
		if o.folder, err = os.MkdirTemp("", "suites-"); err != nil {
			return err
		}
		defer os.RemoveAll(o.folder)
	}
	if o.folder, err = filepath.Abs(o.folder); err != nil {
		return err
	}
	fake := filepath.Join(o.folder, "harktest")
	if _, err := commandOutput(ctx, ".", "go", "run", "github.com/gocampus/hark/cmd/hark-apiserver", "envtest", "path", "--dir", fake); err != nil {
		return err
	}
	if o.real != "" {
		if _, err := os.Stat(filepath.Join(o.real, "kube-apiserver")); err != nil {
			fmt.Fprintln(out, "The real server is skipped: it is not built. `make cluster` builds it.")
			o.real = ""
		}
	}

	var all report
	var failed []error
	for _, s := range chosen {
		row, err := compareServers(ctx, o, fake, s)
		if ctx.Err() != nil {
			return errors.New("interrupted")
		}
		if err != nil {
			failed = append(failed, fmt.Errorf("%s: %w", s.name, err))
		}
		all = append(all, row)
	}
	return errors.Join(append(failed, all.printAndCheckThresholds(out))...)
}

// compareServers runs a suite on harktest and on the real server.
func compareServers(ctx context.Context, o options, assets string, s suite) (row, error) {
	r := row{suite: s, fake: &result{}}
	fmt.Fprintf(os.Stderr, "%s: compiling\n", s.name)
	program, err := buildTests(ctx, o.folder, s)
	if err != nil {
		return r, err
	}
	fmt.Fprintf(os.Stderr, "%s: running on harktest\n", s.name)
	fake, errFake := program.run(ctx, assets, "")
	if errFake != nil {
		errFake = fmt.Errorf("on harktest: %w", errFake)
	} else {
		r.fake = fake
		fmt.Fprintf(os.Stderr, "%s: %d of %d tests passed\n", s.name, fake.passedCount(), len(fake.Tests))
	}
	if o.real == "" || ctx.Err() != nil {
		return r, errFake
	}
	fmt.Fprintf(os.Stderr, "%s: running on the real server\n", s.name)
	if r.real, err = program.run(ctx, assets, o.real); err != nil {
		err = fmt.Errorf("on the real server: %w", err)
	}
	return r, errors.Join(errFake, err)
}
