/* Controls the terminal of cofrectl top. */
#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <termios.h>
#include <unistd.h>

#include "top.h"

enum { WIDTH = 80, HEIGHT = 24, CTRL_C = 3 };

static struct termios before;
static volatile sig_atomic_t is_ended;

static void top_screen_write_all(const char *text, size_t size)
{
    while (size) {
        ssize_t n = write(STDOUT_FILENO, text, size);
        if (n < 0 && errno != EINTR) {
            return; /* the terminal was closed; SIGHUP will follow */
        }
        text += n > 0 ? n : 0;
        size -= n > 0 ? (size_t)n : 0;
    }
}

static void top_screen_write_text(const char *text)
{
    top_screen_write_all(text, strlen(text));
}

/* Leaves the alternate screen and shows the cursor. */
static void top_screen_restore(void)
{
    top_screen_write_text("\x1b[?25h\x1b[?1049l");
    tcsetattr(STDIN_FILENO, TCSANOW, &before);
}

static void top_screen_on_end(int number)
{
    is_ended = true;
}

static void on_resize(int number)
{
}

bool top_screen_is_there(void)
{
    const char *terminal = getenv("TERM");
    return terminal && *terminal && strcmp(terminal, "dumb") != 0 &&
           isatty(STDOUT_FILENO) && tcgetattr(STDIN_FILENO, &before) == 0;
}

void top_screen_open(void)
{
    static const int ends[] = {SIGINT, SIGTERM, SIGHUP};
    struct termios now = before;
    now.c_lflag &= ~(tcflag_t)(ICANON | ECHO);
    now.c_cc[VMIN] = 1;
    now.c_cc[VTIME] = 0;
    /* Disable Ctrl-Z: a stopped process would not restore the terminal. */
    now.c_cc[VSUSP] = _POSIX_VDISABLE;
    for (size_t i = 0; i < sizeof ends / sizeof *ends; i++) {
        sigaction(ends[i], &(struct sigaction){.sa_handler = top_screen_on_end},
                  NULL);
    }
    /* The handler only interrupts poll(). */
    sigaction(SIGWINCH, &(struct sigaction){.sa_handler = on_resize}, NULL);
    atexit(top_screen_restore);
    tcsetattr(STDIN_FILENO, TCSANOW, &now);
    top_screen_write_text("\x1b[?1049h\x1b[?25l");
}

void top_screen_size(size_t *ret_width, size_t *ret_height)
{
    struct winsize size = {0};
    bool is_known = ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) == 0;
    *ret_width = is_known && size.ws_col ? size.ws_col : WIDTH;
    *ret_height = is_known && size.ws_row ? size.ws_row : HEIGHT;
}

/* Clears the rest of each line instead of the whole screen, which would
 * flicker. The last line has no newline, which would scroll. */
void top_screen_draw(struct slice lines)
{
    struct buf out = BUF_INIT(SIZE_MAX);
    buf_append_str(&out, "\x1b[H");
    for (size_t i = 0; i < lines.size; i++) {
        if (lines.data[i] != '\n') {
            buf_append_byte(&out, lines.data[i]);
        } else {
            buf_append_str(&out, i + 1 < lines.size ? "\x1b[K\r\n" : "\x1b[K");
        }
    }
    buf_append_str(&out, "\x1b[J");
    top_screen_write_all((const char *)out.data, out.size);
    buf_release(&out);
}

int top_screen_key(int timeout_ms)
{
    struct pollfd in = {.fd = STDIN_FILENO, .events = POLLIN};
    char key = 0;
    int ready = is_ended ? 0 : poll(&in, 1, timeout_ms);
    if (is_ended) {
        return -1;
    }
    if (ready <= 0) {
        return 0;
    }
    ssize_t size = read(STDIN_FILENO, &key, 1);
    bool is_gone = size == 0 || (size < 0 && errno != EINTR);
    return is_gone || is_ended || key == 'q' || key == CTRL_C ? -1 : key;
}
