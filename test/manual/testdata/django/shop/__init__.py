"""The app of docs/guides/uploads.md, as it is before that guide."""
