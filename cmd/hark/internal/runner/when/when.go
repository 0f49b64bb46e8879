// Package when implements the flag --when of "hark run", which selects changes
// by an expression.
//
// The language is CEL, as in ValidatingAdmissionPolicy
// (https://kubernetes.io/docs/reference/using-api/cel/). There are two
// variables. object is the new state, or null after a deletion. old is the
// previous state, or null for a new object. Optional fields (object.?spec) and
// the string, list, set, math and encoder libraries of cel-go are available.
package when

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"cel.dev/cel-go/cel"
	"cel.dev/cel-go/common"
	"cel.dev/cel-go/common/types"
	"cel.dev/cel-go/common/types/ref"
	"cel.dev/cel-go/ext"
)

// maxTime limits one evaluation. CEL checks it only in loops, so product.go
// limits the expensive functions separately.
//
// CEL's cost limit is not used, because its tracker needs quadratic time for a
// loop over a list, and charges nearly nothing for comparing large values.
const maxTime = 500 * time.Millisecond

// Expr is a compiled expression. It is safe for concurrent use.
type Expr struct {
	program cel.Program
	ast     *cel.Ast
}

// UsesOld reports whether the expression reads a variable named old. Such an
// expression can select changes that a list of the objects does not show.
func (e *Expr) UsesOld() bool {
	for _, reference := range e.ast.NativeRep().ReferenceMap() {
		// CEL allows a leading dot, which looks a name up in the root scope.
		if strings.TrimPrefix(reference.Name, ".") == "old" {
			return true
		}
	}
	return false
}

// Error is returned by Compile for an invalid expression.
type Error struct {
	// Message begins with the position, LINE:COLUMN.
	Message string

	// Excerpt is the line with the mistake, and a line below that points at it.
	Excerpt string

	// Corrected is the expression with "==" in place of a mistaken "=". It is ""
	// if the mistake is another one.
	Corrected string
}

// Error implements error.
func (e *Error) Error() string { return e.Message + "\n" + e.Excerpt }

// newError converts the first error of the compiler. Further errors often
// follow from it.
func newError(expression string, first *cel.Error) *Error {
	e := &Error{}
	message := first.ToDisplayString(common.NewTextSource(expression))
	e.Message, e.Excerpt, _ = strings.Cut(strings.TrimPrefix(message, "ERROR: <input>:"), "\n")
	e.Corrected = doubleEqualsSign(expression, first.Location)
	return e
}

// doubleEqualsSign returns the expression with "==" in place of the "=" at a
// location, which the user probably meant. It returns "" if there is no "=".
func doubleEqualsSign(expression string, at common.Location) string {
	lines := strings.SplitAfter(expression, "\n")
	row := at.Line() - 1
	if row < 0 || row >= len(lines) {
		return ""
	}

	line := []rune(lines[row])
	column := at.Column()
	isInLine := column >= 0 && column < len(line)
	if !isInLine || line[column] != '=' {
		return ""
	}

	lines[row] = string(line[:column]) + "=" + string(line[column:])
	return strings.Join(lines, "")
}

// Compile compiles an expression. It returns an *Error if CEL rejects the
// expression, and a plain error if its result cannot be a bool.
func Compile(text string) (*Expr, error) {
	env, err := cel.NewEnv(
		cel.Variable("object", cel.DynType), cel.Variable("old", cel.DynType),
		cel.OptionalTypes(), cel.CrossTypeNumericComparisons(true),
		ext.Strings(), ext.Lists(), ext.Sets(), ext.Math(), ext.Encoders(),
	)
	if err != nil {
		return nil, err
	}

	ast, issues := env.Compile(text)
	if found := issues.Errors(); len(found) > 0 {
		return nil, newError(text, found[0])
	}

	// The fields of an object have no static type, so Match has to check the
	// result of an expression such as object.spec.paused.
	if t := ast.OutputType(); !t.IsExactType(cel.BoolType) && !t.IsExactType(cel.DynType) {
		return nil, fmt.Errorf("the expression is of type %s; want bool", t)
	}

	program, err := env.Program(ast,
		cel.InterruptCheckFrequency(1), // check maxTime in each turn of a loop
		cel.CustomDecoratorV2(limitProducts(env)),
		cel.CustomDecoratorV2(limitMemory(env)),
		cel.EvalOptions(cel.OptOptimize),
	)
	if err != nil {
		return nil, err
	}
	return &Expr{program: program, ast: ast}, nil
}

// Match evaluates the expression for a change. A nil state is null in CEL.
// Match returns an error if the expression reads a missing field, if types do
// not match, or if the evaluation is too expensive. For a Secret, the error
// quotes no values.
func (e *Expr) Match(object, old map[string]any) (bool, error) {
	variables := map[string]any{"object": orNull(object), "old": orNull(old)}
	value, err := e.evaluate(variables)
	if errors.Is(err, errTooSlow) {
		// maxTime is wall-clock time, so it also runs out if the process was paused.
		// Try once more before blaming the expression.
		value, err = e.evaluate(variables)
	}
	if err != nil {
		if isSecret(object) || isSecret(old) {
			err = withoutValues(err)
		}
		return false, err
	}

	matched, ok := value.(types.Bool)
	if !ok {
		return false, fmt.Errorf("the expression gives a %s; want bool", value.Type().TypeName())
	}
	return bool(matched), nil
}

var errTooSlow = errors.New("operation cancelled: the time limit is exceeded")

// evaluate runs the expression, and returns errTooSlow after maxTime.
func (e *Expr) evaluate(variables map[string]any) (ref.Val, error) {
	ctx, cancel := context.WithTimeout(context.Background(), maxTime)
	defer cancel()

	variables[budgetVariable] = &budget{}
	value, _, err := e.program.ContextEval(ctx, variables)
	if errors.Is(err, ErrTooLarge) {
		return nil, ErrTooLarge
	}
	if err != nil && ctx.Err() != nil {
		return nil, errTooSlow
	}
	return value, err
}

func isSecret(object map[string]any) bool {
	return object["kind"] == "Secret" && object["apiVersion"] == "v1"
}

// withoutValues returns an error that cannot quote a value of the object. Most
// errors of CEL have the same type, so they are told apart by their texts. A
// known error is cut down to its fixed beginning, and any other is replaced.
func withoutValues(err error) error {
	if errors.Is(err, ErrTooLarge) {
		return ErrTooLarge
	}
	for _, known := range []string{"no such key", "no such overload", "operation cancelled"} {
		if strings.HasPrefix(err.Error(), known) {
			return errors.New(known)
		}
	}
	return errors.New("a value does not fit; the values of a Secret are not shown")
}

// orNull returns an object, or CEL's null for a nil map.
func orNull(object map[string]any) any {
	if object == nil {
		return types.NullValue
	}
	return object
}
