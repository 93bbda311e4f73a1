"""What the integrations with the Hugging Face `Trainer` and Lightning need."""
