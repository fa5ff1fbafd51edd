package rafthttp

import (
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"math/big"
	"testing"
	"time"
)

func TestExpiryIsTheFirstOneInTheLongestLivedChain(t *testing.T) {
	key, err := newKey(false)
	if err != nil {
		t.Fatal(err)
	}
	now := time.Now().Truncate(time.Second)
	issue := func(subject, issuer string, hours time.Duration) *x509.Certificate {
		template := &x509.Certificate{SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: subject},
			NotAfter: now.Add(hours * time.Hour), IsCA: true, BasicConstraintsValid: true}
		parent := &x509.Certificate{Subject: pkix.Name{CommonName: issuer}}
		der, err := x509.CreateCertificate(rand.Reader, template, parent, key.Public(), key)
		if err != nil {
			t.Fatal(err)
		}
		certificate, err := x509.ParseCertificate(der)
		if err != nil {
			t.Fatal(err)
		}
		return certificate
	}
	type list = []*x509.Certificate
	member, middle := issue("member", "middle", 9), issue("middle", "root", 5)
	expiredRoot, laterRoot := issue("root", "root", -1), issue("root", "root", 20)
	for name, each := range map[string]struct {
		chain, trusted list
		hours          time.Duration
	}{
		"unused CA":          {list{member}, list{expiredRoot}, 9},
		"intermediate CA":    {list{member, middle}, list{laterRoot}, 5},
		"expired root":       {list{member, middle}, list{expiredRoot}, -1},
		"extended root":      {list{member, middle}, list{expiredRoot, laterRoot}, 5},
		"root is not needed": {list{member, middle}, list{expiredRoot, middle}, 5},
	} {
		if got := expiryOfChain(each.chain, each.trusted); !got.Equal(now.Add(each.hours * time.Hour)) {
			t.Errorf("%s: the chain expires in %v", name, got.Sub(now))
		}
	}
}
