"""Tells a user of pip where the Python package is."""

raise SystemExit(
    "The Python package is in client/python. Install it with: "
    'pip install "git+URL#subdirectory=client/python", or in a clone: pip install ./client/python'
)
