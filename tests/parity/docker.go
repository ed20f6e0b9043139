package main

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
)

// dockerCommand uses a separate process group. Otherwise, a signal to the suite could kill
// the command after it has created a container, but before it has printed the ID.
func dockerCommand(args ...string) *exec.Cmd {
	command := exec.Command("docker", args...)
	command.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	return command
}

func output(command *exec.Cmd) (string, error) {
	var stderr bytes.Buffer
	command.Stderr = &stderr
	stdout, err := command.Output()
	if err != nil {
		return "", fmt.Errorf("docker %s: %w: %s", command.Args[1], err, bytes.TrimSpace(stderr.Bytes()))
	}
	return string(bytes.TrimSpace(stdout)), nil
}

func docker(args ...string) (string, error) { return output(dockerCommand(args...)) }

func cleanUp(args ...string) {
	if _, err := docker(args...); err != nil {
		fmt.Fprintln(os.Stderr, "cleanup failed:", err)
	}
}

// A sandbox is an empty image, and a directory that all containers mount.
type sandbox struct {
	image, dir string
}

func newSandbox() (*sandbox, error) {
	dir, err := os.MkdirTemp("", "cofre-parity-")
	if err != nil {
		return nil, err
	}
	command := dockerCommand("import", "--message", dir, "-")
	command.Stdin = bytes.NewReader(make([]byte, 1024)) // an empty tar archive
	image, err := output(command)
	if err != nil {
		os.Remove(dir)
		return nil, err
	}
	return &sandbox{image, dir}, nil
}

func (s *sandbox) remove() {
	cleanUp("rmi", s.image)
	os.RemoveAll(s.dir)
}

// install copies a binary, so that a rebuild does not affect the run, and so that its pages
// are never charged to a container.
func (s *sandbox) install(name, path string) error {
	program, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(s.dir, name), program, 0o755)
}

type container struct {
	id     string
	exited chan struct{}
}

// launch runs an installed program with a memory limit and without swap.
func (s *sandbox) launch(mib int, program string, args []string) (*container, error) {
	limit := fmt.Sprintf("%dm", mib)
	id, err := docker(append([]string{"create", "--network", "host",
		"--memory", limit, "--memory-swap", limit,
		"--user", fmt.Sprintf("%d:%d", os.Getuid(), os.Getgid()),
		"--volume", s.dir + ":" + s.dir,
		s.image, filepath.Join(s.dir, program)}, args...)...)
	if err != nil {
		return nil, err
	}
	c := &container{id, make(chan struct{})}
	if _, err := docker("start", id); err != nil {
		c.remove()
		return nil, err
	}
	go func() {
		docker("wait", id)
		close(c.exited)
	}()
	return c, nil
}

func (c *container) remove() { cleanUp("rm", "--force", c.id) }

// exitReason describes why a container is no longer running.
func (c *container) exitReason(role string) error {
	state, err := docker("inspect", "--format", "{{.State.OOMKilled}} {{.State.ExitCode}}", c.id)
	if err != nil {
		return err
	}
	// Docker sometimes misses the OOM event, but nothing else sends SIGKILL (status 137).
	oom, status, _ := strings.Cut(state, " ")
	if oom == "true" || status == "137" {
		return fail(killed, "the %s ran out of memory", role)
	}
	log, _ := dockerCommand("logs", "--tail", "2", c.id).CombinedOutput()
	return fail(exited, "the %s exited with status %s: %s", role, status, log)
}
