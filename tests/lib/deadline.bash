# Keeps CI within its time on a slow machine. TESTS_START_BY is the time, in seconds since the epoch,
# from which no more tests are started. Tests of data safety run without it.

# shellcheck disable=SC2034 # for those who source this file
NO_TIME_LEFT='CI had no time left to start it'

is_too_late() {
    [[ -n ${TESTS_START_BY:-} ]] && ((EPOCHSECONDS >= TESTS_START_BY))
}
