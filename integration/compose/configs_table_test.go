//go:build integration && linux

package compose

import (
	"slices"
	"strings"
)

func deployments(stores map[string]string) []deployment {
	return slices.Concat(apache(stores), confluent(stores), bitnami(stores), operators(stores))
}

const (
	plainModule = "org.apache.kafka.common.security.plain.PlainLoginModule required "
	scramModule = "org.apache.kafka.common.security.scram.ScramLoginModule required "
	plainUsers  = plainModule + `username="node" password="node-secret" user_node="node-secret" user_alice="` + clientPassword + `";`
	authorizer  = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
	threeVoters = "1@kafka-1:9093,2@kafka-2:9093,3@kafka-3:9093"
)

// The variables that Apache's and Confluent's images share.
const (
	oneNode = `
		CLUSTER_ID=AAAAAAAAAAAAAAAAAAAAAQ
		KAFKA_NODE_ID=1
		KAFKA_PROCESS_ROLES=broker,controller
		KAFKA_CONTROLLER_QUORUM_VOTERS=1@kafka:9093
		KAFKA_CONTROLLER_LISTENER_NAMES=CONTROLLER
		KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR=1
		KAFKA_HEAP_OPTS=-Xmx512m`
	threeNodes = `
		CLUSTER_ID=AAAAAAAAAAAAAAAAAAAAAQ
		KAFKA_NODE_ID=#
		KAFKA_PROCESS_ROLES=broker,controller
		KAFKA_CONTROLLER_QUORUM_VOTERS=` + threeVoters + `
		KAFKA_CONTROLLER_LISTENER_NAMES=CONTROLLER
		KAFKA_MIN_INSYNC_REPLICAS=2`
	insideAndOutside = `
		KAFKA_LISTENERS=PLAINTEXT://:19092,CONTROLLER://:9093,PLAINTEXT_HOST://0.0.0.0:9092
		KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,PLAINTEXT_HOST:PLAINTEXT
		KAFKA_INTER_BROKER_LISTENER_NAME=PLAINTEXT`
	secretNames = `
		KAFKA_SSL_KEYSTORE_FILENAME=node.jks
		KAFKA_SSL_KEYSTORE_CREDENTIALS=password
		KAFKA_SSL_KEY_CREDENTIALS=password
		KAFKA_SSL_TRUSTSTORE_FILENAME=ca.jks
		KAFKA_SSL_TRUSTSTORE_CREDENTIALS=password
		KAFKA_SSL_CLIENT_AUTH=required`
	withJAASFile = `
		KAFKA_OPTS=-Djava.security.auth.login.config=/etc/kafka/secrets/jaas.conf
		KAFKA_SASL_ENABLED_MECHANISMS=PLAIN
		KAFKA_SASL_MECHANISM_INTER_BROKER_PROTOCOL=PLAIN`
	storePasswords = `
		ssl.keystore.password=` + storePassword + `
		ssl.truststore.password=` + storePassword
	secretSettings = storePasswords + `
		ssl.keystore.location=/etc/kafka/secrets/node.jks
		ssl.truststore.location=/etc/kafka/secrets/ca.jks`
)

func secrets(stores map[string]string) map[string]string {
	return map[string]string{
		"/etc/kafka/secrets/node.jks": stores["node.jks"], "/etc/kafka/secrets/ca.jks": stores["ca.jks"],
		"/etc/kafka/secrets/password":  storePassword + "\n",
		"/etc/kafka/secrets/jaas.conf": "KafkaServer {\n  " + plainUsers + "\n};\n\nClient {};\n",
	}
}

func apache(stores map[string]string) []deployment {
	const separate = `
		KAFKA_CONTROLLER_QUORUM_VOTERS=9@controller:9093
		KAFKA_CONTROLLER_LISTENER_NAMES=CONTROLLER
		KAFKA_INTER_BROKER_LISTENER_NAME=PLAINTEXT
		KAFKA_LOG_DIRS=/tmp/kraft-combined-logs`
	return []deployment{{
		name: "apache, one node",
		containers: []container{{host: "kafka", port: "9092:9092", volume: "/tmp/kraft-combined-logs", env: oneNode + insideAndOutside + `
			KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://kafka:19092,PLAINTEXT_HOST://localhost:9092
			KAFKA_LOG_DIRS=/tmp/kraft-combined-logs`}},
		clients: []client{{advertised: "localhost:9092"}, {advertised: "kafka:19092"}},
	}, {
		name: "apache, three nodes",
		containers: container{host: "kafka-#", port: "#9092:9092", env: threeNodes + insideAndOutside + `
			KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://kafka-#:19092,PLAINTEXT_HOST://localhost:#9092
			KAFKA_LOG_DIRS=/tmp/kraft-combined-logs`}.times(3),
		clients: []client{
			{advertised: "localhost:19092 localhost:29092 localhost:39092"},
			{advertised: "kafka-1:19092 kafka-2:19092 kafka-3:19092"},
		},
	}, {
		name: "apache, a controller and brokers without listeners",
		containers: append(container{host: "kafka-#", env: separate + `
			KAFKA_NODE_ID=#
			KAFKA_PROCESS_ROLES=broker
			KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://kafka-#:19092`}.times(2), container{host: "controller", env: separate + `
			KAFKA_NODE_ID=9
			KAFKA_PROCESS_ROLES=controller
			KAFKA_LISTENERS=CONTROLLER://:9093`}),
		clients: []client{{advertised: "kafka-1:19092 kafka-2:19092"}},
		script:  "listeners=PLAINTEXT://0.0.0.0:19092",
	}, {
		name: "apache, only the advertised listener",
		containers: []container{{
			host: "kafka", port: "9092:9092", volume: "/var/lib/kafka/data", env: "KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://localhost:9092",
		}},
		clients:  []client{{advertised: "localhost:9092"}},
		onlyFirn: "Kafka needs process.roles",
	}, {
		name: "apache, TLS",
		containers: []container{{host: "kafka", port: "9094:9094", files: secrets(stores), env: oneNode + secretNames + `
			KAFKA_LISTENERS=SSL://:9094,CONTROLLER://:9093,SSL-INTERNAL://:19094
			KAFKA_ADVERTISED_LISTENERS=SSL://localhost:9094,SSL-INTERNAL://kafka:19094
			KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=SSL:SSL,CONTROLLER:PLAINTEXT,SSL-INTERNAL:SSL
			KAFKA_INTER_BROKER_LISTENER_NAME=SSL-INTERNAL
			KAFKA_SSL_ENDPOINT_IDENTIFICATION_ALGORITHM=`}},
		clients: []client{{advertised: "localhost:9094", tls: true, certificate: true}},
		script:  secretSettings,
	}, {
		name: "apache, a JAAS file",
		containers: []container{{host: "kafka", files: secrets(stores), env: oneNode + withJAASFile + `
			KAFKA_LISTENERS=SASL_PLAINTEXT://:9092,CONTROLLER://:9093
			KAFKA_ADVERTISED_LISTENERS=SASL_PLAINTEXT://kafka:9092
			KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=SASL_PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT
			KAFKA_SECURITY_INTER_BROKER_PROTOCOL=SASL_PLAINTEXT`}},
		clients: []client{{advertised: "kafka:9092", mechanism: "PLAIN"}},
	}, {
		name: "apache, a mounted file",
		containers: []container{{host: "kafka", volume: "/var/lib/kafka/data", env: oneNode, files: map[string]string{
			"/mnt/shared/config/server.properties": `
				listeners=PLAINTEXT://:9092,CONTROLLER://:9093
				advertised.listeners=PLAINTEXT://kafka:9092
				log.dirs=/var/lib/kafka/data`,
		}}},
		clients: []client{{advertised: "kafka:9092"}},
	}}
}

func confluent(stores map[string]string) []deployment {
	const volume = "/var/lib/kafka/data"
	const logDirs = "\nlog.dirs=" + volume
	return []deployment{{
		name: "confluent, one node",
		containers: []container{{host: "kafka", port: "9092:9092", volume: volume, env: oneNode + `
			KAFKA_LISTENERS=PLAINTEXT://kafka:29092,CONTROLLER://kafka:9093,PLAINTEXT_HOST://0.0.0.0:9092
			KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://kafka:29092,PLAINTEXT_HOST://localhost:9092
			KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,PLAINTEXT_HOST:PLAINTEXT
			KAFKA_JMX_PORT=9101
			KAFKA_CONFLUENT_LICENSE_TOPIC_REPLICATION_FACTOR=1
			KAFKA_LOG4J_LOGGERS=kafka.controller=INFO`}},
		clients: []client{{advertised: "localhost:9092"}, {advertised: "kafka:29092"}},
		script:  logDirs,
	}, {
		name: "confluent, three nodes with SASL and TLS",
		containers: container{host: "kafka-#", volume: volume, files: secrets(stores), env: threeNodes + secretNames + withJAASFile + `
			KAFKA_LISTENERS=SASL_SSL://:9092,CONTROLLER://:9093
			KAFKA_ADVERTISED_LISTENERS=SASL_SSL://kafka-#:9092
			KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=SASL_SSL:SASL_SSL,CONTROLLER:SASL_SSL
			KAFKA_INTER_BROKER_LISTENER_NAME=SASL_SSL
			KAFKA_SASL_MECHANISM_CONTROLLER_PROTOCOL=PLAIN`}.times(3),
		clients: []client{{advertised: "kafka-1:9092 kafka-2:9092 kafka-3:9092", tls: true, mechanism: "PLAIN"}},
		script:  secretSettings + logDirs,
	}, {
		name: "confluent, users in a variable and ACLs",
		containers: []container{{host: "kafka", volume: volume, env: oneNode + `
			KAFKA_LISTENERS=SASL_HOST://:9092,PLAINTEXT://:29092,CONTROLLER://:9093
			KAFKA_ADVERTISED_LISTENERS=SASL_HOST://kafka:9092,PLAINTEXT://kafka:29092
			KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=SASL_HOST:SASL_PLAINTEXT,PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT
			KAFKA_SASL_ENABLED_MECHANISMS=PLAIN
			KAFKA_SASL_KERBEROS_SERVICE_NAME=kafka
			KAFKA_LISTENER_NAME_SASL__HOST_PLAIN_SASL_JAAS_CONFIG=` + plainUsers + `
			KAFKA_AUTHORIZER_CLASS_NAME=` + authorizer + `
			KAFKA_SUPER_USERS=User:alice;User:ANONYMOUS`}},
		clients: []client{{advertised: "kafka:9092", mechanism: "PLAIN"}},
		script:  logDirs,
	}}
}

func bitnami(stores map[string]string) []deployment {
	const (
		roles = `
			KAFKA_CFG_PROCESS_ROLES=controller,broker
			KAFKA_CFG_CONTROLLER_LISTENER_NAMES=CONTROLLER
			KAFKA_KRAFT_CLUSTER_ID=AAAAAAAAAAAAAAAAAAAAAQ`
		one = roles + `
			KAFKA_CFG_NODE_ID=0
			KAFKA_CFG_CONTROLLER_QUORUM_VOTERS=0@kafka:9093`
		three = roles + `
			KAFKA_CFG_NODE_ID=#
			KAFKA_CFG_CONTROLLER_QUORUM_VOTERS=` + threeVoters
		users = `
			KAFKA_CLIENT_USERS=bob,alice
			KAFKA_CLIENT_PASSWORDS=bob-secret,` + clientPassword + `
			KAFKA_INTER_BROKER_USER=node
			KAFKA_INTER_BROKER_PASSWORD=node-secret
			KAFKA_CFG_SASL_MECHANISM_INTER_BROKER_PROTOCOL=PLAIN
			KAFKA_CONTROLLER_USER=node
			KAFKA_CONTROLLER_PASSWORD=node-secret
			KAFKA_CFG_SASL_MECHANISM_CONTROLLER_PROTOCOL=PLAIN`
		logins = `
			sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-512
			listener.name.controller.sasl.enabled.mechanisms=PLAIN
			listener.name.controller.plain.sasl.jaas.config=` + plainUsers + `
			listener.name.client.plain.sasl.jaas.config=` + plainUsers + `
			listener.name.client.scram-sha-512.sasl.jaas.config=` + scramModule + ";"
		addAlice  = "--add-scram SCRAM-SHA-512=[name=alice,password=" + clientPassword + "]"
		certs     = "/opt/bitnami/kafka/config/certs/kafka."
		mounted   = "/bitnami/kafka/config/certs/kafka."
		initially = "0@kafka:9093:WeyrgNtk1ABaiyg9mz1mjQ"
	)
	listeners := func(name, protocol, controller string) string {
		return strings.NewReplacer("NAME:", name+":", "=NAME", "="+name, "PROTO,", protocol+",").Replace(`
			KAFKA_CFG_LISTENERS=NAME://:9092,CONTROLLER://:9093
			KAFKA_CFG_ADVERTISED_LISTENERS=NAME://:9092
			KAFKA_CFG_INTER_BROKER_LISTENER_NAME=NAME
			KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP=NAME:PROTO,CONTROLLER:`) + controller
	}
	plaintext, inline := listeners("PLAINTEXT", "PLAINTEXT", "PLAINTEXT"), strings.NewReplacer("\n", `\n`).Replace
	const all = "kafka-1:9092 kafka-2:9092 kafka-3:9092"
	return []deployment{{
		name:       "bitnami, one node",
		containers: []container{{host: "kafka", volume: "/bitnami", env: one + plaintext + "\nALLOW_PLAINTEXT_LISTENER=yes"}},
		clients:    []client{{advertised: "kafka:9092"}},
	}, {
		name:       "bitnami, three nodes",
		containers: container{host: "kafka-#", volume: "/bitnami/kafka", env: three + plaintext}.times(3),
		clients:    []client{{advertised: all}},
	}, {
		name: "bitnami, initial controllers",
		containers: []container{{host: "kafka", volume: "/bitnami/kafka", env: roles + plaintext + `
			KAFKA_CFG_NODE_ID=0
			KAFKA_CFG_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS=kafka:9093
			KAFKA_INITIAL_CONTROLLERS=` + initially}},
		clients: []client{{advertised: "kafka:9092"}},
		format:  "--initial-controllers " + initially,
	}, {
		name: "bitnami, three nodes with SASL",
		containers: container{
			host: "kafka-#", volume: "/bitnami", env: three + users + listeners("CLIENT", "SASL_PLAINTEXT", "SASL_PLAINTEXT"),
		}.times(3),
		clients: []client{{advertised: all, mechanism: "SCRAM-SHA-512"}, {advertised: all, mechanism: "PLAIN"}},
		script:  logins, format: addAlice,
	}, {
		name: "bitnami, SASL and JKS",
		containers: []container{{
			host: "kafka", volume: "/bitnami",
			env:   one + users + listeners("CLIENT", "SASL_SSL", "SASL_PLAINTEXT") + "\nKAFKA_CERTIFICATE_PASSWORD=" + storePassword,
			files: map[string]string{certs + "keystore.jks": stores["node.jks"], certs + "truststore.jks": stores["ca.jks"]},
		}},
		clients: []client{{advertised: "kafka:9092", tls: true, mechanism: "SCRAM-SHA-512"}},
		script: logins + storePasswords + `
			ssl.keystore.location=` + certs + `keystore.jks
			ssl.truststore.location=` + certs + "truststore.jks",
		format: addAlice,
	}, {
		name: "bitnami, PEM",
		containers: []container{{
			host: "kafka", env: one + listeners("SECURED", "SSL", "PLAINTEXT") + "\nKAFKA_TLS_TYPE=PEM",
			files: map[string]string{
				mounted + "keystore.pem": stores["node.pem"], mounted + "keystore.key": stores["node.key"],
				mounted + "truststore.pem": stores["ca.pem"],
			},
		}},
		clients: []client{{advertised: "kafka:9092", tls: true, certificate: true}},
		script: `
			ssl.client.auth=required
			ssl.keystore.type=PEM
			ssl.truststore.type=PEM
			ssl.keystore.key=` + inline(stores["node.key"]) + `
			ssl.keystore.certificate.chain=` + inline(stores["node.pem"]) + `
			ssl.truststore.certificates=` + inline(stores["ca.pem"]),
	}}
}

// operators are the files that Bitnami's chart and Strimzi generate for their pods.
func operators(stores map[string]string) []deployment {
	const chart = `
		node.id=#
		process.roles=controller,broker
		controller.listener.names=CONTROLLER
		controller.quorum.voters=` + threeVoters + `
		listeners=CLIENT://:9092,INTERNAL://:9094,CONTROLLER://:9093
		advertised.listeners=CLIENT://kafka-#:9092,INTERNAL://kafka-#:9094
		listener.security.protocol.map=CLIENT:SASL_PLAINTEXT,INTERNAL:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT
		inter.broker.listener.name=INTERNAL
		log.dir=/bitnami/kafka/data
		logs.dir=/opt/bitnami/kafka/logs
		sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512
		sasl.mechanism.inter.broker.protocol=PLAIN
		sasl.mechanism.controller.protocol=PLAIN
		listener.name.controller.sasl.enabled.mechanisms=PLAIN
		listener.name.controller.plain.sasl.jaas.config=` + plainUsers
	logins := ""
	for _, prefix := range []string{"\nlistener.name.client.", "\nlistener.name.internal."} {
		logins += prefix + "plain.sasl.jaas.config=" + plainUsers +
			prefix + "scram-sha-256.sasl.jaas.config=" + scramModule + ";" + prefix + "scram-sha-512.sasl.jaas.config=" + scramModule + ";"
	}
	strimzi := `
		node.id=#
		process.roles=broker,controller
		controller.listener.names=CONTROLPLANE-9093
		listeners=CONTROLPLANE-9093://0.0.0.0:9093,REPLICATION-9091://0.0.0.0:9091,PLAIN-9092://0.0.0.0:9092,TLS-9094://0.0.0.0:9094
		advertised.listeners=CONTROLPLANE-9093://kafka-#:9093,REPLICATION-9091://kafka-#:9091,PLAIN-9092://kafka-#:9092,TLS-9094://kafka-#:9094
		listener.security.protocol.map=CONTROLPLANE-9093:SSL,REPLICATION-9091:SSL,PLAIN-9092:PLAINTEXT,TLS-9094:SSL
		inter.broker.listener.name=REPLICATION-9091
		sasl.enabled.mechanisms=
		ssl.endpoint.identification.algorithm=HTTPS
		config.providers=strimzienv,strimzidir
		config.providers.strimzienv.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider
		config.providers.strimzienv.param.allowlist.pattern=.*
		config.providers.strimzidir.class=org.apache.kafka.common.config.provider.DirectoryConfigProvider
		config.providers.strimzidir.param.allowed.paths=/opt/kafka
		broker.rack=${strimzidir:/opt/kafka/init:rack.id}`
	for _, listener := range []string{"controlplane-9093", "replication-9091", "tls-9094"} {
		strimzi += strings.ReplaceAll(`
			@.keystore.location=/opt/kafka/node.p12
			@.keystore.password=${strimzienv:CERTS_STORE_PASSWORD}
			@.keystore.type=PKCS12
			@.truststore.location=/opt/kafka/ca.p12
			@.truststore.password=${strimzienv:CERTS_STORE_PASSWORD}
			@.truststore.type=PKCS12
			@.client.auth=required`, "@", "listener.name."+listener+".ssl")
	}
	pod := func(more string) container {
		return container{
			host: "kafka-#", volume: "/var/lib/kafka", env: "CERTS_STORE_PASSWORD=" + storePassword,
			command: "serve --config /tmp/strimzi.properties",
			files: map[string]string{
				"/tmp/strimzi.properties": strimzi + more, "/opt/kafka/init/rack.id": "zone-a",
				"/opt/kafka/node.p12": stores["node.p12"], "/opt/kafka/ca.p12": stores["ca.p12"],
			},
		}
	}
	return []deployment{{
		name: "bitnami's chart, three nodes with SASL",
		containers: container{
			host: "kafka-#", volume: "/bitnami/kafka",
			files: map[string]string{"/opt/bitnami/kafka/config/server.properties": chart + logins},
		}.times(3),
		clients: []client{{advertised: "kafka-1:9092 kafka-2:9092 kafka-3:9092", mechanism: "PLAIN"}},
	}, {
		name: "strimzi, one node",
		containers: pod(`
			controller.quorum.voters=1@kafka-1:9093
			log.dirs=/var/lib/kafka/data/kafka-log#
			metadata.log.dir=/var/lib/kafka/data/kafka-log#`).times(1),
		clients: []client{{advertised: "kafka-1:9092"}, {advertised: "kafka-1:9094", tls: true, certificate: true}},
	}, {
		name: "strimzi, three nodes with two disks and ACLs",
		containers: pod(`
			controller.quorum.voters=` + threeVoters + `
			log.dirs=/var/lib/kafka/data-0/kafka-log#,/var/lib/kafka/data-1/kafka-log#
			metadata.log.dir=/var/lib/kafka/data-1/kafka-log#
			authorizer.class.name=` + authorizer + `
			super.users=User:CN=node;User:CN=alice
			cruise.control.metrics.topic=strimzi.cruisecontrol.metrics
			cruise.control.metrics.reporter.security.protocol=SSL
			min.insync.replicas=2`).times(3),
		clients: []client{{advertised: "kafka-1:9094 kafka-2:9094 kafka-3:9094", tls: true, certificate: true}},
	}}
}
