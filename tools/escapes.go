package tools

// Escapes says what a backslash means in a CSV.
type Escapes string

// The styles of escapes, by the programs that write them by default.
const (
	AnyEscapes       Escapes = ""          // found out from the file
	NoEscapes        Escapes = "none"      // a backslash is a character like any other (RFC 4180)
	MySQLEscapes     Escapes = "mysql"     // it escapes the next character in every field
	SparkEscapes     Escapes = "spark"     // only within quotes
	SnowflakeEscapes Escapes = "snowflake" // only outside quotes
)
