// This program compares hashicorp/raft over Hawser with hashicorp/raft over its own TCP transport.
// It builds the member program of docs/situations.md, and runs the contests of rates with it.
//
//	go run -tags bolt . [-rounds ROUNDS] [-contest NAME]
//
// Without the tag, it leaves out the contests with raft-boltdb.
package main

import (
	"flag"
	"fmt"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"strings"
)

// buildTags returns the tags with which this program was built.
func buildTags() string {
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, setting := range info.Settings {
			if setting.Key == "-tags" {
				return setting.Value
			}
		}
	}
	return ""
}

func run(directory, program string, arguments ...string) error {
	command := exec.Command(program, arguments...)
	command.Dir, command.Stdout, command.Stderr = directory, os.Stdout, os.Stderr
	return command.Run()
}

func compare(rounds int, contest string) error {
	prefix, err := exec.Command("pkg-config", "--variable=prefix", "hawser-c").Output()
	if err != nil {
		return fmt.Errorf("pkg-config does not find hawser-c: %w", err)
	}
	scratch, err := os.MkdirTemp("", "hawser-bench")
	if err != nil {
		return err
	}
	defer os.RemoveAll(scratch)
	_, source, _, _ := runtime.Caller(0)
	driver := filepath.Join(filepath.Dir(source), "../../tests/situations")
	member, tags := filepath.Join(scratch, "member"), buildTags()
	err = run(filepath.Join(driver, "hashicorp"), "go", "build", "-tags", tags, "-o", member)
	if err != nil {
		return err
	}
	arguments := []string{"hashicorp", strings.TrimSpace(string(prefix)), member, "*" + contest + "*",
		fmt.Sprint("--rounds=", rounds), "--without=compression", "--without=heartbeats*"}
	if !strings.Contains(tags, "bolt") {
		arguments = append(arguments, "--without=*raft-boltdb*")
	}
	return run("", filepath.Join(driver, "compare.py"), arguments...)
}

func main() {
	rounds := flag.Int("rounds", 7, "runs of each transport")
	contest := flag.String("contest", "", "run only the contests whose names contain this text")
	flag.Parse()
	if err := compare(*rounds, *contest); err != nil {
		log.Fatal(err)
	}
}
