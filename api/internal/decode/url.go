package decode

// ReasonPercent is why a name or a value in a URL cannot be unescaped.
const ReasonPercent = "has a % that is not followed by two hexadecimal digits: write a percent sign as %25"

// UnescapePath appends one part of a raw path to dst with its percent-escapes
// decoded. A plus sign is a plus sign.
func UnescapePath(dst, raw []byte) ([]byte, bool) {
	for i := 0; i < len(raw); i++ {
		b := raw[i]
		if b == '%' {
			if i+2 >= len(raw) {
				return dst, false
			}
			high, low := hexDigit(raw[i+1]), hexDigit(raw[i+2])
			if high > 15 || low > 15 {
				return dst, false
			}
			b = high<<4 | low
			i += 2
		}
		dst = append(dst, b)
	}
	return dst, true
}

// CutNumber cuts a decimal number without leading zeros off the front of text.
func CutNumber(text []byte, most uint64) (n uint64, rest []byte, ok bool) {
	i := 0
	for ; i < len(text) && isDigit(text[i]); i++ {
		digit := uint64(text[i] - '0')
		if n > (most-digit)/10 {
			return 0, nil, false
		}
		n = n*10 + digit
	}
	if i == 0 || (text[0] == '0' && i > 1) {
		return 0, nil, false
	}
	return n, text[i:], true
}

func isDigit(b byte) bool { return b >= '0' && b <= '9' }

// hexDigit returns the value of a hexadecimal digit, or 255.
func hexDigit(b byte) byte {
	switch {
	case isDigit(b):
		return b - '0'
	case b >= 'a' && b <= 'f':
		return b - 'a' + 10
	case b >= 'A' && b <= 'F':
		return b - 'A' + 10
	default:
		return 255
	}
}
