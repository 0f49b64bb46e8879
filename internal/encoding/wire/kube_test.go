package wire

import (
	"bufio"
	"bytes"
	"encoding/json"
	"os"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"

	"github.com/gocampus/hark/watch"
)

// protoMarshaler is implemented by the API's generated types.
type protoMarshaler interface {
	runtime.Object
	metav1.Object
	Marshal() ([]byte, error)
	Unmarshal([]byte) error
	Reset()
}

// pods returns the pods of internal/support/podgen/pods.ndjson, which carry managedFields.
func pods(tb testing.TB) []*corev1.Pod {
	tb.Helper()
	file, err := os.Open("../../support/podgen/pods.ndjson")
	if err != nil {
		tb.Fatal(err)
	}
	defer file.Close()

	var out []*corev1.Pod
	lines := bufio.NewScanner(file)
	lines.Buffer(nil, 1<<20)
	for lines.Scan() {
		pod := new(corev1.Pod)
		if err := json.Unmarshal(lines.Bytes(), pod); err != nil {
			tb.Fatal(err)
		}
		out = append(out, pod)
	}
	if err := lines.Err(); err != nil || len(out) != 3 {
		tb.Fatalf("read %d pods, %v; want 3", len(out), err)
	}
	return out
}

// samples returns objects of several kinds, with and without managedFields.
func samples(tb testing.TB) []protoMarshaler {
	tb.Helper()
	var out []protoMarshaler
	for _, pod := range pods(tb) {
		out = append(out, pod)
	}

	managed := out[0].GetManagedFields()
	deleted := metav1.NewTime(time.Date(2026, 5, 28, 20, 26, 47, 0, time.UTC))
	meta := func(namespace, name string) metav1.ObjectMeta {
		return metav1.ObjectMeta{
			Namespace: namespace, Name: name, UID: types.UID("uid-" + name), ResourceVersion: "100",
			Generation: 7, Labels: map[string]string{"app": name, "empty": ""},
			Annotations: map[string]string{"note": "a \"quoted\"\n<line> \u2028"},
		}
	}

	deployment := &appsv1.Deployment{ObjectMeta: meta("default", "web")}
	deployment.ManagedFields = managed
	deployment.Spec.Replicas = new(int32)

	dying := &corev1.ConfigMap{
		ObjectMeta: meta("default", "dying"),
		Data:       map[string]string{"metadata": `{"name":"decoy"}`},
	}
	dying.DeletionTimestamp, dying.DeletionGracePeriodSeconds, dying.Finalizers =
		&deleted, new(int64), []string{"keep"}

	secret := &corev1.Secret{
		ObjectMeta: meta("kube-system", "token"),
		Data:       map[string][]byte{"bytes": {0, 1, 2, 255}},
	}
	secret.ManagedFields = managed[:1]
	secret.OwnerReferences = []metav1.OwnerReference{
		{APIVersion: "v1", Kind: "Node", Name: "not-the-controller", UID: "o1", Controller: new(bool)},
		{
			APIVersion:         "apps/v1",
			Kind:               "ReplicaSet",
			Name:               "the-controller",
			UID:                "o2",
			Controller:         new(true),
			BlockOwnerDeletion: new(true),
		},
		{APIVersion: "v1", Kind: "Node", Name: "no-word-of-it", UID: "o3"},
	}

	event := &corev1.Event{
		ObjectMeta:    meta("default", "web.17"),
		Reason:        "Scheduled",
		Message:       "到节点",
		LastTimestamp: deleted,
	}
	event.ManagedFields = managed

	return append(out, deployment, dying, secret, event,
		&corev1.Node{ObjectMeta: meta("", "node-1"), Status: corev1.NodeStatus{Phase: corev1.NodeRunning}},
		&corev1.Namespace{Name: "x"})
}

// encoded returns an object in the given encoding, without an envelope.
func encoded(tb testing.TB, encoding Encoding, object protoMarshaler) []byte {
	tb.Helper()
	var raw []byte
	var err error
	if encoding == Protobuf {
		raw, err = object.Marshal()
	} else {
		raw, err = json.Marshal(object)
	}
	if err != nil {
		tb.Fatal(err)
	}
	return raw
}

// scanned has the results of a scan.
type scanned struct {
	Key                  watch.Key
	UID, ResourceVersion string
	Deleting             bool
	Owner                Owner
}

func scanMeta(encoding Encoding, raw []byte) (scanned, error) {
	var m scannedMeta
	err := scanMetadata(encoding, raw, &m)
	return scanned{m.key, m.uid, m.resourceVersion, m.deleting, m.owner}, err
}

// metaOf returns the expected result of a scan, from decoded metadata.
func metaOf(object metav1.Object) scanned {
	m := scanned{
		Key:             watch.Key{Namespace: object.GetNamespace(), Name: object.GetName()},
		UID:             string(object.GetUID()),
		ResourceVersion: object.GetResourceVersion(),
		Deleting:        !object.GetDeletionTimestamp().IsZero(),
	}
	if owner := metav1.GetControllerOf(object); owner != nil {
		m.Owner = Owner{owner.APIVersion, owner.Kind, owner.Name, string(owner.UID)}
	}
	return m
}

func bothEncodings(t *testing.T, test func(t *testing.T, encoding Encoding)) {
	for _, encoding := range []Encoding{Protobuf, JSON} {
		t.Run(encoding.String(), func(t *testing.T) { test(t, encoding) })
	}
}

func TestScan_agreesWithADecoder(t *testing.T) {
	bothEncodings(t, func(t *testing.T, encoding Encoding) {
		for _, object := range samples(t) {
			got, err := scanMeta(encoding, encoded(t, encoding, object))
			if err != nil {
				t.Fatalf("Scan of %T: %v", object, err)
			}
			if diff := cmp.Diff(metaOf(object), got); diff != "" {
				t.Errorf("Scan of %T (-want +got):\n%s", object, diff)
			}
		}
	})
}

func TestScan_readsPrettyPrintedJSON(t *testing.T) {
	for _, object := range samples(t) {
		var pretty bytes.Buffer
		if err := json.Indent(&pretty, encoded(t, JSON, object), "\t", " \r"); err != nil {
			t.Fatal(err)
		}

		got, err := scanMeta(JSON, pretty.Bytes())
		if err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff(metaOf(object), got); diff != "" {
			t.Errorf("Scan of %T (-want +got):\n%s", object, diff)
		}
	}
}

// seeds returns small samples. A fuzzer is too slow with large ones.
func seeds(tb testing.TB, encoding Encoding) [][]byte {
	tb.Helper()
	var out [][]byte
	for _, object := range samples(tb) {
		if managed := object.GetManagedFields(); len(managed) > 0 {
			managed[0].FieldsV1 = metav1.NewFieldsV1("{}")
			object.SetManagedFields(managed[:1])
		}
		if raw := encoded(tb, encoding, object); len(raw) < 1000 {
			out = append(out, raw)
		}
	}
	return out
}
