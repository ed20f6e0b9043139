FORMER_NAMES_timeline := callers
