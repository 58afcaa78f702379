//! Two users on one Redis connection.
