"""What an operator sees: status, incidents, statistics, metrics and the admin page."""
