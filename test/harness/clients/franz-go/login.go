package main

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"os"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

// withLogin adds TLS and the login of the second argument, if there is one.
func withLogin(options []kgo.Opt) ([]kgo.Opt, error) {
	if len(os.Args) < 3 {
		return options, nil
	}
	var login struct{ Mechanism, Ca, Certificate, Key, Username, Password, Token string }
	if err := json.Unmarshal([]byte(os.Args[2]), &login); err != nil {
		return nil, err
	}
	ca, err := os.ReadFile(login.Ca)
	config := &tls.Config{RootCAs: x509.NewCertPool()}
	config.RootCAs.AppendCertsFromPEM(ca)
	options = append(options, kgo.DialTLSConfig(config))
	if login.Mechanism == "certificate" {
		pair, err := tls.LoadX509KeyPair(login.Certificate, login.Key)
		config.Certificates = []tls.Certificate{pair}
		return options, err
	}
	user := scram.Auth{User: login.Username, Pass: login.Password}
	mechanisms := map[string]sasl.Mechanism{
		"SCRAM-SHA-256": user.AsSha256Mechanism(),
		"SCRAM-SHA-512": user.AsSha512Mechanism(),
		"PLAIN":         plain.Auth{User: login.Username, Pass: login.Password}.AsMechanism(),
		"OAUTHBEARER":   oauth.Auth{Token: login.Token}.AsMechanism(),
	}
	return append(options, kgo.SASL(mechanisms[login.Mechanism])), err
}
