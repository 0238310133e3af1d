package table

// Sample is a share of all keys. A key is in it if its hash under the seed is below a bound, so with one seed, a smaller
// sample lies within a larger one. Users keep control groups by it for months: never change what it chooses.
type Sample struct {
	seed  uint64
	bound uint64 // of the upper half of the hash
}

// NewSample returns the sample that has the fraction part/whole of all keys.
func NewSample(seed uint64, part, whole uint32) Sample {
	return Sample{seed, uint64(part) << 32 / uint64(whole)}
}

// Has reports whether a key is in the sample.
func (s Sample) Has(k Key) bool { return s.topBit(k.Lo) != 0 }

// topBit returns the highest bit if the key with these low bits is in the sample, and otherwise 0. The hash is the upper half of
// the finalizer of SplitMix64, less its last step.
func (s Sample) topBit(low uint64) uint64 {
	x := low ^ s.seed
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return (x>>32 - s.bound) & (1 << 63)
}
