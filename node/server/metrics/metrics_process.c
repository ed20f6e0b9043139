/* The metrics of the process. */
#include <dirent.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <time.h>
#include <unistd.h>

#include "base/machine.h"
#include "measures.h"
#include "metrics.h"

static uint32_t open_descriptors(void)
{
    uint32_t count = 0;
    DIR *d = opendir("/proc/self/fd");
    if (d == NULL) {
        return 0;
    }
    for (struct dirent *e; (e = readdir(d)) != NULL;) {
        count += e->d_name[0] != '.';
    }
    closedir(d);
    return count - 1; /* without the descriptor of this directory stream */
}

/* Numbers of virtual and of resident pages. */
static void read_pages(long *ret_all, long *ret_resident)
{
    FILE *statm = fopen("/proc/self/statm", "re");
    if (statm) {
        if (fscanf(statm, "%ld %ld", ret_all, ret_resident) != 2) {
            *ret_all = *ret_resident = 0;
        }
        fclose(statm);
    }
}

uint64_t node_resident_bytes(void)
{
    long pages = 0, resident = 0;
    read_pages(&pages, &resident);
    return (uint64_t)resident * machine_page_bytes();
}

/* Bytes received and sent by the network namespace; the kernel does not count
 * them by process. False: unknown. */
static bool read_octets(uint64_t *ret_in, uint64_t *ret_out)
{
    static const char prefix[] = "IpExt: ";
    char names[2048], values[2048];
    FILE *f = fopen("/proc/self/net/netstat", "re");
    bool found = false;
    while (f && !found && fgets(names, sizeof names, f)) {
        found = strncmp(names, prefix, sizeof prefix - 1) == 0 &&
                fgets(values, sizeof values, f);
    }
    if (f) {
        fclose(f);
    }
    char *name_rest = NULL, *value_rest = NULL;
    const char *name = found ? strtok_r(names, " \n", &name_rest) : NULL;
    const char *value = found ? strtok_r(values, " \n", &value_rest) : NULL;
    int seen = 0;
    while (name && value) {
        bool in = strcmp(name, "InOctets") == 0;
        if (in || strcmp(name, "OutOctets") == 0) {
            *(in ? ret_in : ret_out) = strtoull(value, NULL, 10);
            seen++;
        }
        name = strtok_r(NULL, " \n", &name_rest);
        value = strtok_r(NULL, " \n", &value_rest);
    }
    return seen == 2;
}

void node_metrics_process(struct node *n, struct buf *out)
{
    long pages = 0, resident = 0;
    read_pages(&pages, &resident);
    metric_gauge(out, "process_resident_memory_bytes", "Resident memory.",
                 (double)resident * (double)machine_page_bytes());
    metric_gauge(out, "process_virtual_memory_bytes", "Virtual memory.",
                 (double)pages * (double)machine_page_bytes());
    double fds = open_descriptors();
    metric_gauge(out, "process_open_fds", "Descriptors that are open.", fds);
    metric_gauge(out, "os_fd_used", "Descriptors that are open.", fds);
    metric_gauge(out, "process_start_time_seconds", "When the process began.",
                 machine_start_time_s(getpid()));
    struct timespec cpu;
    clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &cpu);
    metric_counter(out, "process_cpu_seconds_total", "CPU time used.",
                   (double)cpu.tv_sec + (double)cpu.tv_nsec / 1e9);
    uint64_t in = 0, sent = 0;
    if (read_octets(&in, &sent)) {
        metric_counter(out, "process_network_receive_bytes_total",
                       "Bytes received in this network namespace.", (double)in);
        metric_counter(out, "process_network_transmit_bytes_total",
                       "Bytes sent in this network namespace.", (double)sent);
    }
    struct rlimit files, memory;
    if (getrlimit(RLIMIT_NOFILE, &files) == 0) {
        metric_gauge(out, "process_max_fds", "Descriptors that may be open.",
                     (double)files.rlim_cur);
        metric_gauge(out, "os_fd_limit", "Descriptors that may be open.",
                     (double)files.rlim_cur);
    }
    if (getrlimit(RLIMIT_AS, &memory) == 0) {
        metric_gauge(out, "process_virtual_memory_max_bytes",
                     "Virtual memory that may be used.",
                     (double)memory.rlim_cur);
    }
    /* Metrics of /metrics itself, with the names of Prometheus' client library.
     */
    static const char name[] = "promhttp_metric_handler_requests_total";
    metric_head(out, "counter", name, "Times this page was asked for before.");
    buf_printf(out, "%s{code=\"200\"} %" PRIu64 "\n", name,
               n->metrics.measures->pages++);
    metric_gauge(out, "promhttp_metric_handler_requests_in_flight",
                 "Pages being made, this one among them.", 1);
}
