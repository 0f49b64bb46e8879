package harktest_test

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/randtest"
)

// twins returns a scenario whose controller has a defect, or the same scenario
// with the defect fixed.
type twins func(isMended bool) harktest.Scenario

// renewing writes a new value for each size. The defect is to record the size
// first, so that the value is never renewed after a crash between the two
// writes.
func renewing(value func() string) twins {
	return func(isMended bool) harktest.Scenario {
		return living(func(j job) error {
			if j.app.Annotations["seen"] == j.app.Data["size"] {
				return nil
			}

			if !isMended && j.app.Annotations != nil {
				if err := copySize(j); err != nil {
					return err
				}
			}

			if err := j.annotate("renewed", value()); err != nil {
				return err
			}
			return copySize(j)
		})
	}
}

// readingOnce reads an object before it writes. The defect is to treat a failed
// read as if there were nothing to do.
func readingOnce(isMended bool) harktest.Scenario {
	return living(func(j job) error {
		_, err := j.api.Namespaces().Get(j.ctx, "default", metav1.GetOptions{})
		switch {
		case err == nil:
			return copySize(j)
		case isMended:
			return err
		}
		return nil
	})
}

// forcing updates the ConfigMap. The defect is to repeat the update without its
// resourceVersion after a conflict, which overwrites the other writer's change.
func forcing(isMended bool) harktest.Scenario {
	s := living(func(j job) error {
		err := copySize(j)
		if apierrors.IsConflict(err) && !isMended {
			j.app.ResourceVersion = ""
			_, err = j.api.ConfigMaps("default").Update(j.ctx, j.app, metav1.UpdateOptions{})
		}
		return err
	})
	s.Steps = s.Steps[:1]
	return s
}

// provisioning keeps a disk outside of the cluster. The defect is to create the
// disk before the finalizer is stored, so that an early deletion leaks it.
func provisioning(isMended bool) harktest.Scenario {
	hasDisk := false
	s := living(nil)
	s.Setup = func(*harktest.Server) error { hasDisk = false; return nil }
	s.Outside = func() any { return map[string]bool{"disk": hasDisk} }
	s.Controller = onClientGo(func(j job) error {
		switch {
		case j.app == nil:
			return nil
		case j.isGone():
			hasDisk = false
			j.app.Finalizers = nil
		case len(j.app.Finalizers) > 0:
			hasDisk = true
			return nil
		default:
			hasDisk = !isMended
			j.app.Finalizers = []string{"example.com/disk"}
		}
		_, err := j.api.ConfigMaps("default").Update(j.ctx, j.app, metav1.UpdateOptions{})
		return err
	})
	return s
}

// numbering gives the Secret of each size the next number. The defect is to
// count the Secrets in the cache, which may be stale.
func numbering(isMended bool) harktest.Scenario {
	s := living(func(j job) error {
		cached, _ := j.secrets.List(labels.Everything())
		next := len(cached)
		if isMended {
			stored, err := j.api.Secrets("default").List(j.ctx, metav1.ListOptions{})
			if err != nil {
				return err
			}
			next = len(stored.Items)
		}
		return j.create("size"+j.app.Data["size"], map[string]string{"number": fmt.Sprint(next)})
	})

	s.Steps = s.Steps[:2]
	s.Invariant = func(s *harktest.Server) error {
		all, err := harktest.List[*corev1.Secret](s, "default")
		if len(all) == 2 && slices.Equal(all[0].Data["number"], all[1].Data["number"]) {
			return errors.New("a number is used twice")
		}
		return err
	}
	return s
}

// sharing gives one password to a database and to a Secret. The defect is that a
// retry gives the database a new password, while the Secret keeps the first one.
func sharing(isMended bool) harktest.Scenario {
	var password string
	s := living(func(j job) error {
		if j.app.Annotations["seen"] != "" {
			return nil
		}

		password = "hunter" + rand.Text()
		if err := j.create("login", map[string]string{"password": "db://" + password}); err != nil {
			return err
		}

		if isMended {
			stored, err := j.api.Secrets("default").Get(j.ctx, "login", metav1.GetOptions{})
			if err != nil {
				return err
			}
			password = strings.TrimPrefix(string(stored.Data["password"]), "db://")
		}
		return copySize(j)
	})

	s.Steps = s.Steps[:1]
	s.Setup = func(*harktest.Server) error { password = ""; return nil }
	s.Outside = func() any { return map[string]string{"password": password} }
	return s
}

func TestCheck_tellsADefectFromItsMendedTwin(t *testing.T) {
	randtest.SkipIfShort(t)
	const annotations = "configmaps/default/app metadata.annotations"
	for name, c := range map[string]struct {
		twins   twins
		symptom string
	}{
		"a lost time": {
			renewing(func() string { return time.Now().Format(time.RFC3339) }),
			"differs " + annotations + ".renewed after a crash",
		},
		"a lost random value":   {renewing(rand.Text), "differs " + annotations + ".renewed after a crash"},
		"a refused read":        {readingOnce, "differs " + annotations + ".seen after a failed read"},
		"a forced update":       {forcing, "overwritten " + annotations + " after a failed write"},
		"a late finalizer":      {provisioning, "differs outside disk after a missed step"},
		"stale from last step":  {numbering, "invariant (a number is used twice) with a stale cache"},
		"two copies of a value": {sharing, "differs outside password after a crash"},
	} {
		t.Run(name, func(t *testing.T) {
			harktest.Check(t, c.twins(true))

			faulty := c.twins(false)
			faulty.Accept = []string{"*"}
			hasSymptom := func(a harktest.Alarm) bool { return slices.Contains(a.Symptoms, c.symptom) }
			if !slices.ContainsFunc(harktest.Check(t, faulty).Alarms, hasSymptom) {
				t.Errorf("want %q", c.symptom) // the log has the alarms
			}
		})
	}
}

func TestCheck_hidesTheValuesOfSecrets(t *testing.T) {
	const token = "hunter2-123e4567-e89b-12d3-a456-426614174000" // a part of it is masked
	var tokens map[string]string
	s := living(func(j job) error {
		if j.create("login", map[string]string{"token": token}) == nil {
			tokens[token] = token
		}
		return nil
	})
	s.Steps = s.Steps[:1]
	s.Setup = func(*harktest.Server) error { tokens = map[string]string{}; return nil }
	s.Outside = func() any { return tokens }
	s.Accept = []string{"*"}

	report := harktest.Check(t, s)
	// This is "hunter" in base64, the form in which JSON has the data of a Secret.
	const inBase64 = "aHVudGVy"
	if text := fmt.Sprint(report); len(report.Alarms) == 0 ||
		strings.Contains(text, "hunter") || strings.Contains(text, inBase64) {
		t.Errorf("got %s", text)
	}
}

// One controller reports an error and gives up. The other one retries, and
// succeeds after 100 seconds, which is longer than a step. Only the first is
// failing.
func TestCheck_tellsLastingErrorsFromSlowProgress(t *testing.T) {
	for _, isTerminal := range []bool{false, true} {
		s := living(func(j job) error {
			err := errors.Join(copySize(j), errors.New("not ready"))
			switch {
			case isTerminal:
				utilruntime.HandleError(err)
				return nil
			case time.Since(j.app.CreationTimestamp.Time) < 100*time.Second:
				utilruntime.HandleError(err)
				return err
			}
			return nil
		})
		s.Steps = s.Steps[:1]
		s.Accept = []string{"*"}

		isFailing := func(a harktest.Alarm) bool { return a.Name == "failing (not ready)" }
		if slices.ContainsFunc(harktest.Check(t, s).Alarms, isFailing) != isTerminal {
			t.Errorf("want the alarm: %t", isTerminal)
		}
	}
}

func TestCheck_sendsNoEventToADeadProcess(t *testing.T) {
	s := living(copySize)
	s.Steps = s.Steps[:1]

	run := s.Controller
	s.Controller = func(ctx context.Context, config *rest.Config) error {
		// The watch outlives ctx, so only Check can keep events from it after a
		// crash.
		w, err := kubernetes.NewForConfigOrDie(config).CoreV1().ConfigMaps("default").
			Watch(context.WithoutCancel(ctx), metav1.ListOptions{})
		if err != nil {
			return err
		}

		go func() {
			defer w.Stop()
			if _, isEvent := (<-w.ResultChan()).Object.(*corev1.ConfigMap); isEvent && ctx.Err() != nil {
				t.Error("got an event after the crash")
			}
		}()
		return run(ctx, config)
	}
	harktest.Check(t, s)
}

func TestCheck_saysWhatEachStepHasDone(t *testing.T) {
	report := harktest.Check(t, living(func(j job) error { return j.create("key", nil) }))
	if want := "step 1 (create ConfigMap app): create secrets/default/key"; report.Evidence[1] != want {
		t.Errorf("got %q; want %q", report.Evidence[1], want)
	}
	wantNote(t, report, "step 2 (grow) has had no effect")
}

func TestCheck_notesWhereALongValueVariesWithoutAFault(t *testing.T) {
	runs := 0
	s := living(func(j job) error {
		return j.annotate("long", strings.Repeat("same ", 50)+fmt.Sprint(runs == 1))
	})
	s.Steps = s.Steps[:1]
	s.Setup = func(*harktest.Server) error { runs++; return nil }
	wantNote(t, harktest.Check(t, s), `same false" instead of `)
}

func TestCheck_delaysOnlyTheWatchesOfTheController(t *testing.T) {
	s := living(copySize)
	s.Steps = s.Steps[:1]

	s.Others = func(ctx context.Context, s *harktest.Server) {
		w, err := kubernetes.NewForConfigOrDie(s.Config()).CoreV1().ConfigMaps("default").
			Watch(ctx, metav1.ListOptions{})
		if err != nil {
			t.Error(err)
			return
		}
		defer w.Stop()

		if app, ok := (<-w.ResultChan()).Object.(*corev1.ConfigMap); !ok ||
			time.Since(app.CreationTimestamp.Time) > time.Second {
			t.Error("the event of the creation is late")
		}
	}

	harktest.Check(t, s)
}

func TestCheck_hidesSecretsInTheNoteOnAnEarlyDeletion(t *testing.T) {
	const token = "hunter2-is-the-password"
	s := living(func(j job) error { return j.create("login", map[string]string{"token": token}) })
	s.Accept = []string{"*"}

	// The deletion fails if the step before it is left out.
	var isPrepared bool
	s.Setup = func(*harktest.Server) error { isPrepared = false; return nil }
	s.Steps[1].Do = func(context.Context, *harktest.Server) error { isPrepared = true; return nil }
	deleteApp := s.Steps[2].Do
	s.Steps[2].Do = func(ctx context.Context, server *harktest.Server) error {
		if !isPrepared {
			return errors.New("cannot revoke " + token)
		}
		return deleteApp(ctx, server)
	}

	notes := strings.Join(harktest.Check(t, s).Notes, "\n")
	if !strings.Contains(notes, "cannot revoke REDACTED") || strings.Contains(notes, token) {
		t.Errorf("got %q; want the error without the token", notes)
	}
}
