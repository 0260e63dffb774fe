//go:build integration

package clients

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"

	"github.com/firnlog/firn/integration/process"
	"github.com/firnlog/firn/internal/security/keystore/certtest"
)

// adminSubject has parts that Go and Java print differently. It is the super user only if firn prints it as Java does.
const adminSubject = "CN=admin,UID=u1,OU=ops,DC=example"

// TestKafkasToolsRunASecuredNode has keytool make the stores of a node and of its admin, who then sets up a user with
// ACLs and quotas, and takes all of it away again.
//
//suite:release
func TestKafkasToolsRunASecuredNode(t *testing.T) {
	t.Parallel()
	files, at := keytoolStores(t), freeAddresses(t, 2)
	process.Serve(t, process.Options{Set: append(groupSettings(),
		fmt.Sprintf("listeners=SSL://%s,SASL_SSL://%s", at[0], at[1]), "inter.broker.listener.name=SSL",
		withAuthorizer, "super.users=User:"+adminSubject, "sasl.enabled.mechanisms=SCRAM-SHA-512", "ssl.client.auth=required",
		"ssl.keystore.location="+files+"/node.p12", "ssl.keystore.password=of-the-store",
		"ssl.truststore.location="+files+"/trust.p12", "ssl.truststore.password=of-the-store",
		"listener.name.sasl_ssl.ssl.keystore.location="+files+"/node.jks", "listener.name.sasl_ssl.ssl.key.password=of-the-key",
	)})
	trust := "ssl.truststore.location=" + files + "/node.jks\nssl.truststore.password=of-the-store\n"
	admin := certtest.Write(files, "admin.properties", []byte(trust+"security.protocol=SSL\n"+
		"ssl.keystore.location="+files+"/admin.p12\nssl.keystore.password=of-the-store\n"))
	app := certtest.Write(files, "app.properties", []byte(trust+"security.protocol=SASL_SSL\nsasl.mechanism=SCRAM-SHA-512\n"+
		`sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="app" password="of-app";`))
	places := strings.NewReplacer(
		asAdmin, "--bootstrap-server "+at[0]+" --command-config "+admin,
		asApp, "--bootstrap-server "+at[1]+" --command-config "+app)
	commands := securedCommands()
	calls := make([]toolCall, len(commands))
	for i, c := range commands {
		calls[i] = c.call(places)
	}
	for i, result := range runTools(t, calls) {
		t.Run(commands[i].tool+" "+commands[i].command, func(t *testing.T) { commands[i].expect(t, result) })
	}
}

// keytoolStores is a folder with the key of a node in both formats, that of an admin, and a store that trusts the admin.
func keytoolStores(t *testing.T) string {
	t.Helper()
	path, err := exec.LookPath("keytool")
	if err != nil {
		process.Missing(t, "keytool", err)
	}
	dir := t.TempDir()
	for _, line := range []string{
		"-genkeypair -keystore node.p12 -keyalg EC -dname CN=node -ext SAN=ip:127.0.0.1",
		"-importkeystore -srckeystore node.p12 -srcstorepass of-the-store -srcalias mykey -destkeystore node.jks " +
			"-deststoretype JKS -destkeypass of-the-key",
		"-genkeypair -keystore admin.p12 -keyalg EC -dname " + adminSubject,
		"-exportcert -keystore admin.p12 -file admin.der",
		"-importcert -keystore trust.p12 -file admin.der -noprompt",
	} {
		args := strings.Fields(line + " -storepass of-the-store -J-XX:TieredStopAtLevel=1 -J-XX:+UseSerialGC")
		process.Command{Path: path, Args: args, Dir: dir}.Output(t)
	}
	return dir
}

// The places that name a listener and the credentials for it.
const asAdmin, asApp = "BROKERS_AS_ADMIN", "BROKERS_AS_APP"

func securedCommands() []toolCommand {
	const acls, configs, topics = "kafka-acls", "kafka-configs", "kafka-topics"
	const user, ip = "--entity-type users --entity-name app", "--entity-type ips --entity-name 127.0.0.1"
	admin := func(tool, command, wants string) toolCommand {
		return toolCommand{tool: tool, command: command, more: asAdmin, wants: wants}
	}
	app := func(tool, command, wants string) toolCommand {
		return toolCommand{tool: tool, command: command, more: asApp, wants: wants, stdin: "first\n"}
	}
	rejected := func(tool, command, wants string) toolCommand {
		return toolCommand{tool: tool, command: command, more: asApp, wants: wants, lacks: "the right"}
	}
	return []toolCommand{
		admin(topics, "--create --topic orders", `Created topic orders`),
		admin(configs, "--alter "+user+" --add-config SCRAM-SHA-512=[iterations=4097,password=of-app]", `Completed`),
		app(topics, "--list", `^\s*$`),
		rejected(acls, "--add --allow-principal User:app --operation All --topic orders", `ClusterAuthorizationException`),
		admin(acls, "--add --allow-principal User:app --producer --topic ord --resource-pattern-type prefixed", `Adding ACLs`),
		admin(acls, "--add --allow-principal User:app --consumer --topic orders --group g", `Adding ACLs`),
		admin(acls, "--list --topic orders --resource-pattern-type match", `name=ord, patternType=PREFIXED`),
		admin(acls, "--list --principal User:app", `GROUP, name=g, .*\s+\(principal=User:app, host=\*, operation=READ, permissionType=ALLOW`),
		app("kafka-console-producer", "--topic orders --sync", `^[>\s]*$`),
		app("kafka-console-consumer", "--topic orders --group g --from-beginning --max-messages 1", `(?m)^first$`),
		admin(acls, "--add --deny-principal User:* --deny-host 127.0.0.1 --operation Describe --topic *", `DENY`),
		app(topics, "--list", `^\s*$`),
		admin(acls, "--remove --force --topic *", `^\s*$`),
		app(topics, "--list", `^orders\n$`),

		admin(configs, "--alter "+user+" --add-config producer_byte_rate=1000000", `Completed`),
		admin(configs, "--describe "+user, `(?s)producer_byte_rate=1000000.*SCRAM-SHA-512=iterations=4097`),
		admin(configs, "--alter "+user+" --entity-type clients --entity-name c --add-config request_percentage=12.5", `Completed`),
		admin(configs, "--describe --entity-type users --entity-type clients", `'app', client-id 'c' are request_percentage=12.5\n$`),
		admin(configs, "--alter --entity-type clients --entity-default --add-config controller_mutation_rate=5", `Completed`),
		admin(configs, "--describe --entity-type clients", `^.*default client-id are controller_mutation_rate=5.0\n$`),
		admin(configs, "--alter "+ip+" --add-config connection_creation_rate=100", `Completed`),
		admin(configs, "--describe --entity-type ips", `'127.0.0.1' are connection_creation_rate=100`),
		rejected(configs, "--alter "+user+" --delete-config producer_byte_rate", `ClusterAuthorizationException`),
		admin(configs, "--alter "+user+" --delete-config producer_byte_rate", `Completed`),
		admin(configs, "--alter "+user+" --delete-config SCRAM-SHA-512", `Completed`),
		admin(configs, "--describe --entity-type users", `^$`),
		rejected(topics, "--list", `SaslAuthenticationException`),
	}
}
