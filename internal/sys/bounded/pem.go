package bounded

import "crypto/tls"

// MaxPEMBytes is the largest file of certificates or keys. It is many times a system's bundle of CAs.
const MaxPEMBytes = 8 << 20

// ReadPEM reads a file of certificates or keys.
func ReadPEM(path string) ([]byte, error) { return ReadFile(path, MaxPEMBytes) }

// LoadKeyPair is tls.LoadX509KeyPair for files of at most MaxPEMBytes.
func LoadKeyPair(certFile, keyFile string) (tls.Certificate, error) {
	certificate, err := ReadPEM(certFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	key, err := ReadPEM(keyFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	return tls.X509KeyPair(certificate, key)
}
