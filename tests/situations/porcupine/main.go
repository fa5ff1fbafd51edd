// This program checks with Porcupine whether the history of a register is linearizable. It exits
// with 0 if it is, with 1 if it is not, and with 2 without a verdict. See
// docs/internals/situations.md.
package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"os"
	"time"

	"github.com/anishathalye/porcupine"
)

const searchTimeout = 2 * time.Minute

// operation is an element of the JSON array that register.py makes.
type operation struct {
	Kind  string // "read" or "write"
	Value uint64
	Begin int64
	End   *int64 // Nil for a write that can take effect at any later time, or never.
}

var register = porcupine.Model{
	Init: func() any { return uint64(0) },
	Step: func(state, input, _ any) (bool, any) {
		op := input.(operation)
		if op.Kind == "write" {
			return true, op.Value
		}
		return op.Value == state.(uint64), state
	},
}

func parse(text []byte) ([]porcupine.Operation, error) {
	var operations []operation
	if err := json.Unmarshal(text, &operations); err != nil {
		return nil, err
	}
	if len(operations) == 0 {
		return nil, errors.New("the history is empty")
	}
	history := make([]porcupine.Operation, len(operations))
	for i, op := range operations {
		if op.Kind != "read" && op.Kind != "write" {
			return nil, fmt.Errorf("operation %d has the unknown kind %q", i, op.Kind)
		}
		end := int64(math.MaxInt64)
		if op.End != nil {
			end = *op.End
		}
		if end < op.Begin {
			return nil, fmt.Errorf("operation %d ends before it begins", i)
		}
		history[i] = porcupine.Operation{Input: op, Call: op.Begin, Return: end}
	}
	return history, nil
}

func isLinearizable(text []byte) (bool, error) {
	history, err := parse(text)
	if err != nil {
		return false, err
	}
	result := porcupine.CheckOperationsTimeout(register, history, searchTimeout)
	if result == porcupine.Unknown {
		return false, fmt.Errorf("the search has not ended within %v", searchTimeout)
	}
	return result == porcupine.Ok, nil
}

func run(arguments []string) (bool, error) {
	if len(arguments) != 1 {
		return false, errors.New("usage: checker HISTORY.json")
	}
	text, err := os.ReadFile(arguments[0])
	if err != nil {
		return false, err
	}
	return isLinearizable(text)
}

func main() {
	linearizable, err := run(os.Args[1:])
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(2)
	}
	if !linearizable {
		fmt.Println("not linearizable")
		os.Exit(1)
	}
	fmt.Println("linearizable")
}
