/* AddressSanitizer's options for the unit tests. With the default quarantine of
 * 256 MiB, page faults take up to half of their time. A test that measures its
 * memory defines this function itself. */
const char *__asan_default_options(void);

__attribute__((weak)) const char *__asan_default_options(void)
{
    return "quarantine_size_mb=32";
}
