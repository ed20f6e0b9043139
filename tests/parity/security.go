package main

import (
	"cmp"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"net"
	"os"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// writeCertificate creates a self-signed certificate, and returns a configuration that trusts it.
func writeCertificate(certPath, keyPath string) (*tls.Config, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	template := &x509.Certificate{
		Subject:     pkix.Name{Organization: []string{"parity"}},
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
		NotBefore:   time.Now().Add(-time.Hour),
		NotAfter:    time.Now().AddDate(1, 0, 0),
	}
	certDER, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return nil, err
	}
	keyDER, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, err
	}
	certPEM := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certDER})
	keyPEM := pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER})
	config := &tls.Config{RootCAs: x509.NewCertPool()}
	config.RootCAs.AppendCertsFromPEM(certPEM)
	return config, cmp.Or(os.WriteFile(certPath, certPEM, 0o600), os.WriteFile(keyPath, keyPEM, 0o600))
}

// enableAuth logs in as a user who can only access rootPrefix. All clients share the token,
// because thousands of logins would measure bcrypt.
func (t *target) enableAuth() error {
	ctx, cancel := context.WithTimeout(t.alive, patience)
	defer cancel()
	admin, err := t.connect(ctx)
	if err != nil {
		return err
	}
	password := rand.Text()
	for _, name := range []string{"root", "app"} {
		err = cmp.Or(err,
			errorOf(admin.UserAdd(ctx, name, password)),
			errorOf(admin.RoleAdd(ctx, name)),
			errorOf(admin.UserGrantRole(ctx, name, name)))
	}
	err = cmp.Or(err,
		errorOf(admin.RoleGrantPermission(ctx, "app", rootPrefix, clientv3.GetPrefixRangeEnd(rootPrefix),
			clientv3.PermissionType(clientv3.PermReadWrite))),
		errorOf(admin.AuthEnable(ctx)))
	if err != nil {
		return err
	}
	login, err := admin.Authenticate(ctx, "app", password)
	if err == nil {
		t.token = login.Token
	}
	return err
}
