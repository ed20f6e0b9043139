/*
 * Runs a program whose fsync and fdatasync can be delayed while it runs.
 *   slow_disk FILE PROGRAM [ARGUMENT...]
 * FILE has the delay in milliseconds, and is read at each call; a missing file
 * means 0. The calls are intercepted by a seccomp filter (Linux 5.5), so the
 * program may be a static one, such as cofre or etcd. It keeps this process id.
 * Exit status 77: the kernel does not allow the filter.
 */
#include <errno.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <pthread.h>
#include <signal.h>
#include <stddef.h>
#include <stdio.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>

/* More than the threads of a program that sync at the same time. */
enum { THREADS = 8, STEP_MS = 10, UNSUPPORTED = 77 };

static int listener;
static const char *path;

static int read_delay_ms(void)
{
    int ms = 0;
    FILE *f = fopen(path, "r");
    if (f) {
        ms = fscanf(f, "%d", &ms) == 1 ? ms : 0;
        fclose(f);
    }
    return ms;
}

/* The file is read again while a call waits, so that a disk that hangs can
 * recover. */
static void *supervise(void *unused)
{
    for (;;) {
        struct seccomp_notif call = {0};
        if (ioctl(listener, SECCOMP_IOCTL_NOTIF_RECV, &call) != 0) {
            if (errno != EINTR && errno != ENOENT) {
                _exit(1);
            }
            continue;
        }
        for (int ms = 0, left; (left = read_delay_ms() - ms) > 0;
             ms += STEP_MS) {
            usleep((left < STEP_MS ? left : STEP_MS) * 1000);
        }
        struct seccomp_notif_resp answer = {
            .id = call.id, .flags = SECCOMP_USER_NOTIF_FLAG_CONTINUE};
        ioctl(listener, SECCOMP_IOCTL_NOTIF_SEND, &answer);
    }
    return NULL;
}

int main(int argc, char **argv)
{
    struct sock_filter code[] = {
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_fsync, 2, 0),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_fdatasync, 1, 0),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_USER_NOTIF),
    };
    struct sock_fprog filter = {sizeof code / sizeof *code, code};
    if (argc < 3) {
        fputs("usage: slow_disk FILE PROGRAM [ARGUMENT...]\n", stderr);
        return 2;
    }
    path = argv[1];
    prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0);
    listener = (int)syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER,
                            SECCOMP_FILTER_FLAG_NEW_LISTENER, &filter);
    if (listener < 0) {
        perror("slow_disk: seccomp");
        return UNSUPPORTED;
    }
    pid_t program = getpid(), supervisor = fork();
    if (supervisor == 0) {
        prctl(PR_SET_PDEATHSIG, SIGKILL);
        if (getppid() != program) {
            return 0;
        }
        for (int i = 1; i < THREADS; i++) {
            pthread_t thread;
            pthread_create(&thread, NULL, supervise, NULL);
        }
        supervise(NULL);
    }
    if (supervisor > 0) {
        execvp(argv[2], argv + 2);
    }
    perror("slow_disk");
    return 1;
}
