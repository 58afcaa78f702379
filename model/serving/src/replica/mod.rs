//! What a replica with a fault may serve, and who leads in its place.
