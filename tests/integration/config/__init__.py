"""Changes of the configuration: reload, apply and rollouts, and the rules by prefix."""
