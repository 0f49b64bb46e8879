package status

import (
	"strings"
	"testing"
	"time"
)

// widgetStatus returns what is shown for a custom resource with this status.
func widgetStatus(status map[string]any) string {
	return Of("example.com", "Widget", map[string]any{"status": status}, time.Time{})
}

func TestOf_hidesFieldsWhoseNamesSuggestACredential(t *testing.T) {
	const names = `passwd passphrase credentials creds pwd pass dbPass PASSWORD passwordHash
		passwords adminPw PIN totp psk secretAccessKey clientSecrets tokenValue apiKey API_KEY
		apikeys privateKeyPem auth basicAuthUser authorization bearer cookie jwt session_id
		dsn sentryDSN connectionString CONNECTION_STRING conn-str rootPasswordInitial
		secretNameAndToken passedPassword pwHash privateCert login mnemonic`

	for name := range strings.FieldsSeq(names) {
		for _, value := range []any{"hunter2", int64(1234)} {
			if got := widgetStatus(map[string]any{name: value, "zone": "a"}); got != "zone=a" {
				t.Errorf("a status with %s is shown as %q; want only the zone", name, got)
			}
		}
	}
}

func TestOf_hidesValuesThatContainACredential(t *testing.T) {
	for _, value := range []string{
		"redis://:d@cache:6379",
		"jdbc:postgresql://ann:pw@db/x",
		"mongodb://ann:pw@a:1,b:2/x",
		"amqp://ann:%zz/ #?@mq",
		"https://ghp_abc@github.com",
		"cannot reach redis://:d@cache",
		"ann:pw@tcp(db:3306)/shop",
		"scott/tiger@db",
		"postgres://db/x?password=a",
		"https://b/x?sig=a&v=1",
		"sqlserver://db;PWD=a;x=1",
		"host=db pw=a user=ann",
		`{"token":"a"}`,
		"Bearer abc",
		"postgres://ann:" + strings.Repeat("x", 100) + "@db",
	} {
		for _, status := range []map[string]any{
			{"uri": value},
			{"phase": value},
			{"state": value},
			{"conditions": []any{map[string]any{"type": "Ready", "status": value}}},
		} {
			status["zone"] = "a"
			if got := widgetStatus(status); got != "zone=a" {
				t.Errorf("%v is shown as %q; want only the zone", status, got)
			}
		}
	}
}

func TestOf_tellsASettingFromAReason(t *testing.T) {
	for value, isShown := range map[string]bool{
		"password: a":          false,
		"use this api_key: a":  false,
		"WaitingForSecret: db": true,
		"AuthFailed: retry":    true,
	} {
		if got := widgetStatus(map[string]any{"phase": value}); strings.Contains(got, value) != isShown {
			t.Errorf("the phase %q is shown as %q", value, got)
		}
	}
}

func TestOf_showsOrdinaryFields(t *testing.T) {
	for _, field := range []string{
		"health=Degraded", "progress=40%", "url=https://example.com", "url=https://a.io:8443/b",
		"endpoint=db:5432", "owner=ann@example.com", "revision=main@sha1:abc", "image=redis:7",
		"secretName=tls", "tlsSecretName=web", "testsPassed=7", "passing=3", "connections=5",
		"mapping=a", "backupWindow=night", "snapshotProgress=1", "activeSessions=2",
		"phase=Authenticating", "state=WaitingForSecret", "reason=TokenExpired",
	} {
		name, value, _ := strings.Cut(field, "=")
		if got := widgetStatus(map[string]any{name: value}); got != field {
			t.Errorf("%s is shown as %q", field, got)
		}
	}
}

func TestOf_showsABooleanWhateverItsName(t *testing.T) {
	status := map[string]any{"authorized": false, "hasPassword": true, "password": "hunter2"}
	if got, want := widgetStatus(status), "authorized=false hasPassword=true"; got != want {
		t.Errorf("the status is shown as %q; want %q", got, want)
	}
}

func TestOf_redactsThePasswordOfAURLInAnEvent(t *testing.T) {
	const image = "cannot pull https://registry:5000/web@sha256:abc"
	for message, want := range map[string]string{
		"dial redis://:d@cache:6379 failed":  "dial redis://:REDACTED@cache:6379 failed",
		"amqp://ann:a@b@mq, ftp://bob:c@ftp": "amqp://ann:REDACTED@mq, ftp://bob:REDACTED@ftp",
		image:                                image,
	} {
		for _, field := range []string{"message", "note"} {
			if got := Of("", "Event", map[string]any{field: message}, time.Time{}); got != want {
				t.Errorf("the %s %q is shown as %q; want %q", field, message, got, want)
			}
		}
	}
}
