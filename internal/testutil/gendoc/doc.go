// Package gendoc keeps the generated parts of the manual current. A test builds a part's text from the
// code and compares it with the page, and "make docs" runs those tests so that they write it.
//
// In a page, a part lies between the lines "<!-- generated: NAME -->" and "<!-- end -->".
package gendoc
