package when

import (
	"slices"

	"cel.dev/cel-go/cel"
	"cel.dev/cel-go/common/functions"
	"cel.dev/cel-go/common/types"
	"cel.dev/cel-go/common/types/ref"
	"cel.dev/cel-go/common/types/traits"
	"cel.dev/cel-go/interpreter"
)

// maxProducts holds the CEL functions whose cost grows with the product of the
// sizes of their arguments, and the limit of that product. They need a limit of
// their own, because maxTime cannot interrupt a function, and a single large
// object could otherwise stall the --when filter.
//
// For example, sets.contains(object.a, object.b) may compare each element of
// one list with each of the other. With 5,000 elements in both, the product is
// 2.5e7, so the call fails before it begins.
var maxProducts = map[string]float64{
	// Functions that compare the elements of lists.
	"sets.contains": 1e7, "sets.equivalent": 1e7, "sets.intersects": 1e7, "distinct": 1e7,

	// Functions on strings.
	"matches": 1e8, "indexOf": 1e8, "lastIndexOf": 1e8, "replace": 1e8, "join": 1e8,
}

// limitProducts returns a decorator, which CEL applies to each step of a
// program while Compile builds it. The decorator makes the functions of
// maxProducts fail before they begin too much work. The sizes of constants do
// not count, because they do not depend on the object.
func limitProducts(env *cel.Env) interpreter.InterpretableDecoratorV2 {
	return func(step interpreter.InterpretableV2) (interpreter.InterpretableV2, error) {
		call, ok := step.(interpreter.InterpretableCall)
		if !ok || maxProducts[call.Function()] == 0 {
			return step, nil
		}

		name := call.Function()
		factors := variableArguments(call)
		if name == "distinct" {
			// It compares the elements of its one list with each other.
			factors = slices.Repeat(factors, 2)
		}
		if len(factors) < 2 {
			// The work grows at most linearly with the object.
			return step, nil
		}

		return guardCall(env, call, func(args []ref.Val) ref.Val {
			if productOfSizes(args, factors) > maxProducts[name] {
				// withoutValues recognizes the beginning of this text.
				return types.NewErr("operation cancelled: the arguments of %s are too large", name)
			}
			return nil
		})
	}
}

// guardCall returns a call that first passes its evaluated arguments to check. If
// that returns an error instead of nil, it is the result.
func guardCall(
	env *cel.Env, call interpreter.InterpretableCall, check func(args []ref.Val) ref.Val,
) (interpreter.InterpretableCall, error) {
	// The binding with the function's own name is the one that accepts all of its
	// overloads.
	name := call.Function()
	overloads, err := env.Functions()[name].Bindings()
	if err != nil {
		return call, err
	}
	at := slices.IndexFunc(overloads, func(o *functions.Overload) bool { return o.Operator == name })
	if at < 0 {
		// There is no implementation to wrap, so the call stays as it is.
		return call, nil
	}

	guarded := func(args ...ref.Val) ref.Val {
		if err := check(args); err != nil {
			return err
		}
		return callOverload(overloads[at], args)
	}
	return interpreter.NewCall(call.ID(), name, call.OverloadID(), call.Args(), guarded), nil
}

// variableArguments returns the positions of the arguments that are not constants.
func variableArguments(call interpreter.InterpretableCall) (positions []int) {
	for i, arg := range call.Args() {
		if _, constant := arg.(interpreter.InterpretableConst); !constant {
			positions = append(positions, i)
		}
	}
	return positions
}

// productOfSizes multiplies the sizes of the arguments at the given positions.
// An argument that is empty or has no size counts as 1.
func productOfSizes(args []ref.Val, positions []int) float64 {
	product := 1.0
	for _, i := range positions {
		if sized, ok := args[i].(traits.Sizer); ok {
			size, _ := sized.Size().(types.Int)
			product *= float64(max(size, 1))
		}
	}
	return product
}

// callOverload calls the implementation that fits the number of arguments.
func callOverload(o *functions.Overload, args []ref.Val) ref.Val {
	switch {
	case o.OperandTrait != 0 && !args[0].Type().HasTrait(o.OperandTrait):
		// The first argument does not support the function.
	case len(args) == 1 && o.Unary != nil:
		return o.Unary(args[0])
	case len(args) == 2 && o.Binary != nil:
		return o.Binary(args[0], args[1])
	case o.Function != nil:
		return o.Function(args...)
	}
	return types.NewErr("no such overload: %s", o.Operator)
}
