package transform

import (
	"math/big"
	"math/bits"
	"sync"

	"github.com/clinkctl/clinkctl/columnar"
)

type int128 = columnar.Int128

var one128 = columnar.Int128Of(1)

var powersOfTen = sync.OnceValue(func() (powers [columnar.MaxPrecision + 1]int128) {
	powers[0] = one128
	for i := 1; i < len(powers); i++ {
		powers[i], _ = multiply(powers[i-1], columnar.Int128Of(10))
	}
	return powers
})

// The operations report whether their result fits in 128 bits.

func add(a, b int128) (int128, bool) {
	lo, carry := bits.Add64(a.Lo, b.Lo, 0)
	hi := a.Hi + b.Hi + int64(carry)
	return int128{Hi: hi, Lo: lo}, (a.Hi^hi)&(b.Hi^hi) >= 0
}

func subtract(a, b int128) (int128, bool) { return add(a, b.Neg()) }

func multiply(a, b int128) (int128, bool) {
	if a.Hi|b.Hi == 0 {
		hi, lo := bits.Mul64(a.Lo, b.Lo)
		return int128{Hi: int64(hi), Lo: lo}, int64(hi) >= 0
	}

	negative := a.Hi^b.Hi < 0
	a, b = magnitude(a), magnitude(b)
	if b.Hi != 0 {
		a, b = b, a
	}

	hi, lo := bits.Mul64(a.Lo, b.Lo)
	over, middle := bits.Mul64(uint64(a.Hi), b.Lo)
	hi, carry := bits.Add64(hi, middle, 0)
	product := int128{Hi: int64(hi), Lo: lo}
	fits := b.Hi == 0 && over|carry == 0 && product.Hi >= 0
	if negative {
		product = product.Neg()
	}
	return product, fits
}

func magnitude(a int128) int128 {
	if a.Hi < 0 {
		return a.Neg()
	}
	return a
}

// divide returns the quotient, rounded toward zero, and the remainder. b must not be zero.
func divide(a, b int128) (quotient, remainder int128) {
	x, y := magnitude(a), magnitude(b)
	if x.Hi|y.Hi != 0 {
		q, r := new(big.Int).QuoRem(toBig(a), toBig(b), new(big.Int))
		return fromBig(q), fromBig(r)
	}

	quotient, remainder = int128{Lo: x.Lo / y.Lo}, int128{Lo: x.Lo % y.Lo}
	if a.Hi^b.Hi < 0 {
		quotient = quotient.Neg()
	}
	if a.Hi < 0 {
		remainder = remainder.Neg()
	}
	return quotient, remainder
}

// A rounding reports whether a division with that remainder, which is not zero, rounds away from zero.
type rounding func(remainder, divisor int128) bool

func halfAway(remainder, divisor int128) bool {
	rest, _ := subtract(magnitude(divisor), magnitude(remainder))
	return magnitude(remainder).Compare(rest) >= 0
}

func towardZero(_, _ int128) bool { return false }

func downward(remainder, divisor int128) bool { return remainder.Hi^divisor.Hi < 0 }

func upward(remainder, divisor int128) bool { return !downward(remainder, divisor) }

func divideRounded(a, b int128, away rounding) int128 {
	quotient, remainder := divide(a, b)
	switch {
	case remainder == int128{} || !away(remainder, b):
	case a.Hi^b.Hi < 0:
		quotient, _ = subtract(quotient, one128)
	default:
		quotient, _ = add(quotient, one128)
	}
	return quotient
}

// scaledQuotient returns a * 10^shift / b, rounded half away from zero. b must not be zero.
func scaledQuotient(a, b int128, shift int) (int128, bool) {
	if 0 <= shift && shift <= columnar.MaxPrecision {
		if scaled, fits := multiply(a, powersOfTen()[shift]); fits {
			return divideRounded(scaled, b, halfAway), true
		}
	}

	x, y := toBig(a), toBig(b)
	power := new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(max(shift, -shift))), nil)
	if shift > 0 {
		x.Mul(x, power)
	} else {
		y.Mul(y, power)
	}

	q, r := new(big.Int).QuoRem(x, y, new(big.Int))
	if r.Lsh(r, 1).CmpAbs(y) >= 0 {
		q.Add(q, big.NewInt(int64(x.Sign()*y.Sign())))
	}
	return fromBig(q), q.BitLen() < 128
}

func toBig(a int128) *big.Int {
	x := big.NewInt(a.Hi)
	return x.Lsh(x, 64).Add(x, new(big.Int).SetUint64(a.Lo))
}

func fromBig(x *big.Int) int128 {
	hi := new(big.Int).Rsh(x, 64)
	lo := new(big.Int).Lsh(hi, 64)
	return int128{Hi: hi.Int64(), Lo: lo.Sub(x, lo).Uint64()}
}
