//! What the users of one Redis connection may see.
