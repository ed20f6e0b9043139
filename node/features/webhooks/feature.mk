FORMER_NAMES_webhooks := hooks
