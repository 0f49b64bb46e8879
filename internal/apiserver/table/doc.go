// Package table turns objects into the rows that kubectl get shows. kubectl
// does not know the columns of a kind, but asks the API server for a
// metav1.Table. Package httpapi builds that response from [Columns] and
// [Cells].
//
// The columns of the common built-in kinds imitate those of a real server. A
// custom resource has the columns that its CRD declares.
package table
