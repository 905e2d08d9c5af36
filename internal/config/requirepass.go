package config

import (
	"errors"
	"slices"
)

// This file catches a password that a later line cancels. Sample files have the line requirepass "", so a password that
// is put or included at their top would leave the server open.

var errCancelsPassword = errors.New("this line cancels the password of an earlier requirepass: remove one of the two lines")

// noteRequirePass sees each requirepass line before it takes effect. The command line may cancel a file's password.
func (r *reader) noteRequirePass(line Line) {
	switch {
	case line.Source.File == "" || !slices.Equal(line.Words[1:], []string{""}):
		r.cancelling = nil
	case r.config.RequirePass != "":
		r.cancelling = &line.Source
	}
}

// checkRequirePass returns an error if a file has cancelled the password.
func (r *reader) checkRequirePass() error {
	if r.cancelling == nil {
		return nil
	}
	err := &Error{*r.cancelling, `requirepass ""`, errCancelsPassword}
	// After CONFIG SET has removed an included password, CONFIG REWRITE writes such a line beside one of these.
	isDefault := func(line Line) bool { return line.Words[1] == "default" }
	if r.config.ACLFile == "" && !slices.ContainsFunc(r.config.Users, isDefault) {
		return err
	}
	r.config.Warnings = append(r.config.Warnings, "Reading "+err.Source.String()+": "+errCancelsPassword.Error())
	return nil
}
