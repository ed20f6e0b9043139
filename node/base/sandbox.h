/* Makes threads work under seccomp filters that are older than clone3(). */
#ifndef BASE_SANDBOX_H
#define BASE_SANDBOX_H

/* The C library starts threads and processes by clone3(), and by clone() only
 * if clone3() fails with ENOSYS. Docker before 20.10.10 and systemd's
 * SystemCallErrorNumber=EPERM let unknown system calls fail with EPERM instead.
 * This function then replaces the error by ENOSYS, for this process and its
 * children. It is called before the first thread starts. Returns -1 if the
 * error cannot be replaced. */
int sandbox_allow_clone(void);

#endif
