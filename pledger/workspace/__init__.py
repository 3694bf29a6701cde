"""A staff member's workspace: settings, outbox, receipts and class register."""
