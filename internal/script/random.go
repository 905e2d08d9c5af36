package script

// rand48 is the generator of POSIX's lrand48: the same on every machine, so that scripts draw what they draw on Redis.
type rand48 uint64

// unseeded is the state in which Redis starts.
const unseeded rand48 = 0x1234abcd330e

func seeded(seed uint32) rand48 { return rand48(seed)<<16 | 0x330e }

// next returns 31 random bits.
func (x *rand48) next() uint32 {
	*x = (*x*0x5deece66d + 0xb) & (1<<48 - 1)
	return uint32(*x >> 17)
}
