package when

import (
	"slices"

	"cel.dev/cel-go/common/types"
	"cel.dev/cel-go/common/types/ref"
	"cel.dev/cel-go/common/types/traits"
	"cel.dev/cel-go/interpreter"
)

// limitNesting is a decorator that refuses a list or map which would exceed MaxBytes
// if its parts were not shared. For example, [v, v, v] takes next to no memory, but after
// twenty such steps a comparison visits billions of elements, and maxTime cannot
// interrupt it.
func limitNesting(step interpreter.InterpretableV2) (interpreter.InterpretableV2, error) {
	// A literal with one element repeats nothing. Loops and sums can, but countedCall
	// checks those.
	literal, ok := step.(interpreter.InterpretableConstructor)
	if !ok || len(literal.InitVals()) < 2 {
		return step, nil
	}

	// CEL builds a literal of constants only once, unless it is decorated.
	isVariable := func(part interpreter.InterpretableV2) bool {
		_, isConstant := part.(interpreter.InterpretableConst)
		return !isConstant
	}
	if !slices.ContainsFunc(literal.InitVals(), isVariable) {
		return step, nil
	}
	return nestingCheck{step}, nil
}

// nestingCheck fails if the result of a step is too large.
type nestingCheck struct{ interpreter.InterpretableV2 }

// Eval implements interpreter.Interpretable.
func (c nestingCheck) Eval(variables interpreter.Activation) ref.Val {
	return interpreter.EvalActivation(variables, c.Exec)
}

// Exec implements interpreter.InterpretableV2.
func (c nestingCheck) Exec(frame *interpreter.ExecutionFrame) ref.Val {
	result := c.InterpretableV2.Exec(frame)
	if b, exists := budgetOf(frame); exists && b.sizes.nestedSize(result) > MaxBytes {
		return types.WrapErr(ErrTooLarge)
	}
	return result
}

// sizeOfSum returns the nestedSize of a sum of two lists, which is the result of the call
// with the given ID. A loop such as map() adds one element at a time to the same list,
// whose size b keeps, so that it need not be walked in each turn.
func (b *budget) sizeOfSum(call int64, sum traits.Lister) int64 {
	if _, isOfLoop := sum.(traits.MutableLister); !isOfLoop {
		return b.sizes.nestedSize(sum)
	}

	length, _ := sum.Size().(types.Int)
	if length <= 1 {
		b.loopResults[call] = 0
	}
	b.loopResults[call] += b.sizes.nestedSize(sum.Get(length - 1))
	return b.loopResults[call]
}
