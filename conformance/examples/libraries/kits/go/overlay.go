//go:build overlay

package kit

import "runtime"

// The script ./overlay adds SeedChoices to the runtime.
func init() { seedRuntime = runtime.SeedChoices }
