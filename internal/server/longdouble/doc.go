// Package longdouble reads, adds and prints numbers as INCRBYFLOAT does in Redis on x86-64, where C's
// long double has a mantissa of 64 bits. With a float64, 0.1 + 0.2 would not print as 0.3.
//
// Numbers below 2^-16382 keep all 64 bits here, and fewer in C. They print as 0 in both.
package longdouble
