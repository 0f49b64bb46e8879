package renew

// CertificateOf is for the tests that import packages which depend on this one.
var CertificateOf = certificateOf
