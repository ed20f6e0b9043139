FORMER_NAMES_sharing := fair
