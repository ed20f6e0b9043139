/* cluster.yaml. No value may add a line or a quote to the hosts' settings. */
#include "cli/commands/apply/spec.h"

#include "fuzz.h"

static void run(struct slice input)
{
    struct buf why = BUF_INIT(SIZE_MAX);
    struct spec spec;
    struct arena arena;
    arena_init(&arena);
    if (spec_parse(&arena, input, &spec, &why) == 0) {
        const struct init_names lines =
            init_split_lines(&arena, spec.variables);
        CHECK(spec.voters.count > 0);
        for (size_t i = 0; i < lines.count; i++) {
            const char *value = strstr(lines.list[i], "='");
            CHECK(value &&
                  strchr(value + 2, '\'') == value + strlen(value) - 1);
        }
    } else {
        CHECK(slice_starts(buf_slice(&why), slice_str("line ")));
    }
    arena_release(&arena);
    buf_release(&why);
}

const struct fuzz_target fuzz_target = {
    .run = run, .edges_per_byte = 4000, .heap_per_byte = 3000};
