//go:build !exercise

package main

import (
	"testing"

	"github.com/gocampus/hark/lessons/internal/exercise"
)

func TestMain(*testing.M) { exercise.PrintCommand() }
