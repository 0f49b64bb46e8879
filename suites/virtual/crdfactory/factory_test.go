// Package crdfactory_test tests clientgo.Use with the generated code of another
// API than client-go's. The library's module has no such dependency.
package crdfactory_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	"k8s.io/apiextensions-apiserver/pkg/client/clientset/clientset"
	"k8s.io/apiextensions-apiserver/pkg/client/clientset/clientset/fake"
	"k8s.io/apiextensions-apiserver/pkg/client/informers/externalversions"
	listers "k8s.io/apiextensions-apiserver/pkg/client/listers/apiextensions/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/gocampus/hark/clientgo"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/rig"
)

func TestUse_showsOwnWritesInAGeneratedFactory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := rig.New(t)
		server.Inject(harktest.Fault{Verb: "watch", EventDelay: time.Hour})
		config := server.Config()
		config.ContentType = "application/json" // harktest takes no CRD as protobuf
		client := clientset.NewForConfigOrDie(clientgo.ReadYourWrites(config))
		createAndRead(t, client, startLister(t, client))
	})
}

func TestUse_worksWithAGeneratedFake(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client := fake.NewSimpleClientset()
		createAndRead(t, client, startLister(t, client))
	})
}

func startLister(t *testing.T, client clientset.Interface) listers.CustomResourceDefinitionLister {
	tweak := func(o *metav1.ListOptions) { o.LabelSelector = "!ignored" }
	factory := externalversions.NewSharedInformerFactoryWithOptions(client, 0,
		externalversions.WithTweakListOptions(tweak))
	definitions := factory.Apiextensions().V1().CustomResourceDefinitions()
	clientgo.Use(definitions, client.ApiextensionsV1().CustomResourceDefinitions)

	factory.Start(t.Context().Done())
	t.Cleanup(factory.Shutdown)
	synctest.Wait()
	return factory.Apiextensions().V1().CustomResourceDefinitions().Lister()
}

func createAndRead(t *testing.T, client clientset.Interface, lister listers.CustomResourceDefinitionLister) {
	want, err := client.ApiextensionsV1().CustomResourceDefinitions().Create(t.Context(),
		&apiextensionsv1.CustomResourceDefinition{
			Name: "widgets.example.com",
			Spec: apiextensionsv1.CustomResourceDefinitionSpec{
				Group: "example.com",
				Scope: apiextensionsv1.NamespaceScoped,
				Names: apiextensionsv1.CustomResourceDefinitionNames{Plural: "widgets", Kind: "Widget"},
				Versions: []apiextensionsv1.CustomResourceDefinitionVersion{
					{Name: "v1", Served: true, Storage: true},
				},
			},
		}, metav1.CreateOptions{})
	rig.Must(t, err)
	synctest.Wait()

	got, err := lister.Get(want.Name)
	rig.Must(t, err)
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("the lister's object (-want +got):\n%s", diff)
	}
}
