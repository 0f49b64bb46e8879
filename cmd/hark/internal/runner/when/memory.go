package when

import (
	"fmt"
	"strings"

	"cel.dev/cel-go/cel"
	"cel.dev/cel-go/common/operators"
	"cel.dev/cel-go/common/types"
	"cel.dev/cel-go/common/types/ref"
	"cel.dev/cel-go/common/types/traits"
	"cel.dev/cel-go/interpreter"
)

// MaxBytes limits the strings and lists that the functions of one evaluation return
// together. maxTime is not enough, because thirty doublings of a string take no loop.
//
// CEL's own memory limit is not used, because it walks through each value that an
// expression reads, and so needs quadratic time for a loop over a large object.
const MaxBytes = 64 << 20

// elementBytes is the memory that an element of a list takes.
const elementBytes = 16

// ErrTooLarge is returned by Match for an evaluation that exceeds MaxBytes.
var ErrTooLarge = fmt.Errorf("operation cancelled: its values are too large; the limit is %d MiB", MaxBytes>>20)

// budgetVariable holds the *budget of an evaluation. No expression can name it.
const budgetVariable = "@budget"

// budget counts the bytes that an evaluation has built.
type budget struct{ used int64 }

// resultSizes holds the functions whose result can be far larger than the memory of
// their arguments, each with an estimate of that result in bytes. For these, a check
// after the call would come too late.
var resultSizes = map[string]func(args []ref.Val) int64{
	"replace": func(args []ref.Val) int64 {
		return sizeOf(args[0]) + countMatches(args, 3)*sizeOf(args[2])
	},
	"split": func(args []ref.Val) int64 { return countMatches(args, 2) * elementBytes },
	"join": func(args []ref.Val) int64 {
		size := nestedSize(args[0])
		if len(args) > 1 {
			size += sizeOf(args[0]) / elementBytes * sizeOf(args[1])
		}
		return size
	},
	"format":  func(args []ref.Val) int64 { return nestedSize(args[1]) },
	"flatten": func(args []ref.Val) int64 { return nestedSize(args[0]) },
}

// limitMemory returns a decorator that makes each call obey MaxBytes.
func limitMemory(env *cel.Env) interpreter.InterpretableDecoratorV2 {
	return func(step interpreter.InterpretableV2) (_ interpreter.InterpretableV2, err error) {
		call, ok := step.(interpreter.InterpretableCall)
		if !ok {
			return step, nil
		}

		if resultSize := resultSizes[call.Function()]; resultSize != nil {
			call, err = guardCall(env, call, func(args []ref.Val) ref.Val {
				if resultSize(args) > MaxBytes {
					return types.WrapErr(ErrTooLarge)
				}
				return nil
			})
		}
		return countedCall{call}, err
	}
}

// countedCall charges the result of a call to the budget of its evaluation.
type countedCall struct{ interpreter.InterpretableCall }

// Eval implements interpreter.Interpretable.
func (c countedCall) Eval(variables interpreter.Activation) ref.Val {
	return interpreter.EvalActivation(variables, c.Exec)
}

// Exec implements interpreter.InterpretableV2.
func (c countedCall) Exec(frame *interpreter.ExecutionFrame) ref.Val {
	result := c.InterpretableCall.Exec(frame)
	size := sizeOf(result)
	if size == 0 {
		return result
	}

	// The sum of two lists copies nothing, and map() makes one for each element. There
	// is no budget while Compile evaluates constants.
	_, isList := result.(traits.Lister)
	isShared := isList && c.Function() == operators.Add
	variable, _ := frame.ResolveName(budgetVariable)
	if b, ok := variable.(*budget); ok && !isShared {
		b.used += size
		size = b.used
	}

	if size > MaxBytes {
		return types.WrapErr(ErrTooLarge)
	}
	return result
}

// sizeOf returns the bytes of a string, or of a list without its elements' contents.
// It returns 0 for other values.
func sizeOf(value ref.Val) int64 {
	switch value := value.(type) {
	case types.String:
		return int64(len(value))
	case types.Bytes:
		return int64(len(value))
	case traits.Lister:
		length, _ := value.Size().(types.Int)
		return int64(length) * elementBytes
	}
	return 0
}

// countMatches returns how often the string args[1] occurs in args[0], but no more
// than the optional argument at limitAt allows.
func countMatches(args []ref.Val, limitAt int) int64 {
	whole, _ := args[0].(types.String)
	part, _ := args[1].(types.String)
	count := int64(strings.Count(string(whole), string(part)))
	if len(args) > limitAt {
		if limit, ok := args[limitAt].(types.Int); ok && limit >= 0 {
			return min(count, int64(limit))
		}
	}
	return count
}

// nestedSizes gives up, with a huge result, on a value that no object could hold.
var nestedSizes = types.NewSizeCalculator(
	types.SizeCalculatorStringUnitLength(1),
	types.SizeCalculatorMaxDepth(100),
	types.SizeCalculatorMaxTraversal(MaxBytes/elementBytes),
)

// nestedSize returns the elements and bytes of a value with all that it contains. A
// part that occurs several times counts each time.
func nestedSize(value ref.Val) int64 {
	return int64(nestedSizes.ApproximateAggregateSize(value).Size)
}
