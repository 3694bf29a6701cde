"""The stores of private records: encrypted bodies, their keys, and the access journal."""
