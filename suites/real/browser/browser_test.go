package browser

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/cdproto/log"
	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/chromedp"
)

var pictures = flag.String("pictures", "", "write pictures of the views to this `directory`")

// fonts selects the installed font Inter, so that screenshots look the same on
// all machines that have it.
const fonts = `<?xml version="1.0"?>
<!DOCTYPE fontconfig SYSTEM "fonts.dtd">
<fontconfig>
  <include ignore_missing="yes">/etc/fonts/fonts.conf</include>
  <match target="pattern">
    <test name="family"><string>sans-serif</string></test>
    <edit name="family" mode="prepend" binding="strong"><string>Inter</string></edit>
  </match>
  <match target="pattern">
    <test name="family"><string>system-ui</string></test>
    <edit name="family" mode="prepend" binding="strong"><string>Inter</string></edit>
  </match>
</fontconfig>`

// chromium starts one browser for all tests.
var chromium = sync.OnceValues(func() (context.Context, error) {
	program := os.Getenv("CHROMIUM")
	for _, name := range []string{"chromium", "chromium-browser", "google-chrome"} {
		if program == "" {
			program, _ = exec.LookPath(name)
		}
	}
	if program == "" {
		return nil, errors.New("no Chromium found; install it, or set CHROMIUM to its path")
	}

	dir, err := os.MkdirTemp("", "hark-browser-")
	if err != nil {
		return nil, err
	}
	if err := os.WriteFile(filepath.Join(dir, "fonts.conf"), []byte(fonts), 0o600); err != nil {
		return nil, err
	}

	options := append(chromedp.DefaultExecAllocatorOptions[:],
		chromedp.ExecPath(program), chromedp.UserDataDir(filepath.Join(dir, "profile")),
		chromedp.Env("FONTCONFIG_FILE="+filepath.Join(dir, "fonts.conf")),
		chromedp.NoSandbox, // root cannot use the sandbox
		chromedp.Flag("lang", "en-US"),
		chromedp.Flag("disable-component-update", true), // the tests need no network
	)
	ctx, stop := chromedp.NewExecAllocator(context.Background(), options...)
	ctx, _ = chromedp.NewContext(ctx)

	quit = func() {
		chromedp.Cancel(ctx)
		stop()
		os.RemoveAll(dir)
	}
	return ctx, chromedp.Do(ctx)
})

// quit stops the browser, if a test has started it.
var quit = func() {}

// toolDir is a temporary folder for buildTool.
var toolDir string

var buildTool = sync.OnceValues(func() ([]byte, error) {
	build := exec.Command("go", "build", "-ldflags=-s -w",
		"-o", filepath.Join(toolDir, "hark"), "./cmd/hark")
	build.Dir = "../../.."
	return build.CombinedOutput()
})

// tool returns the path of the program hark.
func tool(t *testing.T) string {
	t.Helper()
	if output, err := buildTool(); err != nil {
		t.Fatalf("%v\n%s", err, output)
	}
	return filepath.Join(toolDir, "hark")
}

func TestMain(m *testing.M) {
	var err error
	toolDir, err = os.MkdirTemp("", "hark-tool-")
	if err != nil {
		panic(err)
	}

	code := m.Run()
	quit()
	os.RemoveAll(toolDir)
	os.Exit(code)
}

// page is a tab with its own storage. The test fails if the tab logs or throws
// an error, or contacts another server.
type page struct {
	*testing.T
	ctx context.Context

	mu     sync.Mutex
	faults []string
}

// view has the window size and the preferences of a reader.
type view struct {
	width, height int64
	language      string // en or zh
	theme         string // light or dark
}

var desktop = view{1440, 900, "en", "light"}

// need skips a test that lacks a program. In CI the test fails instead.
func need(t *testing.T, format string, args ...any) {
	t.Helper()
	if os.Getenv("CI") == "true" {
		t.Fatalf(format, args...)
	}
	t.Skipf(format, args...)
}

// open loads url in a new tab. The zero view keeps the browser's defaults.
func open(t *testing.T, url string, v view) *page {
	t.Helper()
	browser, err := chromium()
	if err != nil {
		need(t, "%v", err)
	}

	ctx, closeTab := chromedp.NewContext(browser, chromedp.WithNewBrowserContext())
	ctx, cancel := context.WithTimeout(ctx, 15*time.Minute)
	p := &page{T: t, ctx: ctx}

	origin := regexp.MustCompile(`^http://[^/#]+`).FindString(url)
	err = chromedp.Listen(ctx, func(event any) {
		switch e := event.(type) {
		case *runtime.EventExceptionThrown:
			p.fault(fmt.Sprintf("exception: %s %+v",
				e.ExceptionDetails.Text, e.ExceptionDetails.Exception))
		case *runtime.EventConsoleAPICalled:
			p.fault(fmt.Sprintf("console: %s", e.Args[0].Value))
		case *log.EventEntryAdded:
			p.fault("log: " + e.Entry.Text + " " + e.Entry.URL)
		case *network.EventRequestWillBeSent:
			if !strings.HasPrefix(e.Request.URL, origin) {
				p.fault("request to another server: " + e.Request.URL)
			}
		}
	})
	if err != nil {
		t.Fatal(err)
	}

	t.Cleanup(func() {
		cancel()
		closeTab()
		for _, fault := range p.faults {
			t.Error(fault)
		}
	})

	p.do(chromedp.Navigate(url))
	if v != (view{}) {
		p.look(v)
	}
	return p
}

// look changes the view of the page.
func (p *page) look(v view) {
	p.Helper()
	media := emulation.SetEmulatedMediaParams{
		Features: []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: v.theme}},
	}
	if _, err := chromedp.Call(p.ctx, emulation.SetEmulatedMedia, media); err != nil {
		p.Fatal(err)
	}
	p.do(chromedp.EmulateViewport(v.width, v.height))

	p.until("document.querySelector('[data-do=language]')")
	if !strings.HasPrefix(eval[string](p, "document.documentElement.lang"), v.language) {
		p.click("[data-do=language]")
	}
}

func (p *page) fault(text string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.faults = append(p.faults, text)
}

// forget removes the expected errors that contain a text. There must be at
// least one.
func (p *page) forget(expected string) {
	p.Helper()
	p.mu.Lock()
	defer p.mu.Unlock()

	before := len(p.faults)
	p.faults = slices.DeleteFunc(p.faults, func(fault string) bool {
		return strings.Contains(fault, expected)
	})
	if len(p.faults) == before {
		p.Errorf("the browser logged no %s", expected)
	}
}

func (p *page) do(steps ...chromedp.Action[chromedp.Void]) {
	p.Helper()
	if err := chromedp.Do(p.ctx, steps...); err != nil {
		p.Fatal(err)
	}
}

// eval returns the value of a JavaScript expression.
func eval[T any](p *page, expression string) T {
	p.Helper()
	value, err := chromedp.Run(p.ctx, chromedp.Evaluate[T](expression))
	if err != nil {
		p.Fatalf("%s: %v", expression, err)
	}
	return value
}

// await returns the result of a promise.
func await[T any](p *page, expression string) T {
	p.Helper()
	value, err := chromedp.Run(p.ctx, chromedp.Evaluate[T](expression, chromedp.EvalAwaitPromise))
	if err != nil {
		p.Fatalf("%s: %v", expression, err)
	}
	return value
}

// until waits until a JavaScript expression is true.
func (p *page) until(expression string) {
	p.Helper()
	err := chromedp.Do(p.ctx,
		chromedp.Poll[chromedp.Void](expression, chromedp.WithPollingTimeout(time.Minute),
			chromedp.WithPollingInterval(50*time.Millisecond)))
	if err != nil {
		p.Fatalf("%s: %v; the page says:\n%.2000s", expression, err, p.text("main > :not(.filters)"))
	}
}

// says waits until an element contains a text.
func (p *page) says(selector, text string) {
	p.Helper()
	p.until(fmt.Sprintf("document.querySelector(%q)?.innerText.replace(/\\s+/g, ' ').includes(%q)",
		selector, text))
}

func (p *page) text(selector string) string {
	p.Helper()
	return eval[string](p, fmt.Sprintf("document.querySelector(%q)?.innerText ?? ''", selector))
}

// click waits for an element and clicks on it.
func (p *page) click(selector string) {
	p.Helper()
	p.until(fmt.Sprintf("document.querySelector(%q)", selector))
	p.do(chromedp.Click(selector))
}

func (p *page) press(key string) {
	p.Helper()
	p.do(chromedp.KeyEvent(key))
}

// visit opens a view by its address and waits for its heading.
func (p *page) visit(hash string) {
	p.Helper()
	eval[string](p, fmt.Sprintf("location.hash = %q", hash))
	p.until("document.querySelector('h1') && document.querySelector('main').ariaBusy !== 'true'")
}

// picture saves a screenshot if -pictures is set.
func (p *page) picture(name string) {
	p.Helper()
	if *pictures == "" {
		return
	}

	// Move the pointer away, so that it highlights nothing in the picture.
	p.do(chromedp.MouseEvent(input.DispatchMouseEventTypeMouseMoved, 0, 0))
	p.until("document.querySelector('.toast').innerText === ''")

	png, err := chromedp.Run(p.ctx, chromedp.CaptureScreenshot())
	if err != nil {
		p.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(*pictures, name+".png"), png, 0o644); err != nil {
		p.Fatal(err)
	}
}
