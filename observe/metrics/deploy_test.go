package metrics

import (
	"encoding/json"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"
)

var metricName = regexp.MustCompile(
	`\b(?:hark|workqueue|controller_runtime|rest_client|leader_election)_[a-z_]+`,
)

// The dashboard and the alerts must use only existing metrics.
func TestDeploy_usesExistingMetrics(t *testing.T) {
	known := []string{"rest_client_requests_total"}
	for _, m := range slices.Concat(standardMetrics, ownMetrics) {
		known = append(known, m.name)
	}

	board := boardQueries(t)
	alerts := alertQueries(t)
	if len(board) == 0 || len(alerts) == 0 {
		t.Fatalf("%d queries in the dashboard and %d in alerts; want some in both", len(board), len(alerts))
	}

	for _, expr := range slices.Concat(board, alerts) {
		names := metricName.FindAllString(expr, -1)
		if len(names) == 0 {
			t.Errorf("%s asks for no metric", expr)
		}
		for _, name := range names {
			if !slices.Contains(known, strings.TrimSuffix(name, "_bucket")) {
				t.Errorf("%s asks for %s, which does not exist", expr, name)
			}
		}
	}
}

func boardQueries(t *testing.T) (queries []string) {
	var board struct {
		Panels []struct {
			Targets []struct{ Expr string }
		}
	}
	text, err := os.ReadFile("grafana.json")
	if err == nil {
		err = json.Unmarshal(text, &board)
	}
	if err != nil {
		t.Fatal(err)
	}

	for _, panel := range board.Panels {
		for _, target := range panel.Targets {
			queries = append(queries, target.Expr)
		}
	}
	return queries
}

func alertQueries(t *testing.T) (queries []string) {
	var rules struct {
		Groups []struct {
			Rules []struct{ Alert, Expr string }
		}
	}
	text, err := os.ReadFile("alerts.yaml")
	if err == nil {
		err = yaml.Unmarshal(text, &rules)
	}
	if err != nil {
		t.Fatal(err)
	}

	for _, group := range rules.Groups {
		for _, rule := range group.Rules {
			if rule.Alert == "" {
				t.Errorf("a rule has no name: %s", rule.Expr)
			}
			queries = append(queries, rule.Expr)
		}
	}
	return queries
}
