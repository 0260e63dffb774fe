package metastore

import (
	"encoding/binary"

	"github.com/firnlog/firn/internal/kafka"
	"github.com/firnlog/firn/metastore/command"
)

// Keys of the metadata space (state.SpaceMetadata). Ids are 16 raw bytes, numbers big endian.
//
//	'c'                        cluster id, 16 bytes
//	'n'                        next producer id
//	'e'                        highest elapsed time of any command, milliseconds
//	'b' broker(4)              broker
//	't' topic                  topic: name and settings
//	'p' topic partition(4)     partition: leader, epochs, replicas
//	'f' name                   dynamic settings of a broker; of all brokers under the empty name
//	'o' group                  settings of a group
//	'v'                        desired voters of the metadata quorum
//	'u' name                   finalized level of a feature
//	'a' ACL                    ACL
//	's' user mechanism(1)      SCRAM credential
//	'q' entity key(1)          quota
//	'A' cluster                attachment
//	'L' name                   link
//
// Keys of the tier space (state.SpaceTier):
//
//	's' topic partition(4)               tier state
//	'h' topic partition(4) base(8)       top-level item of the manifest; its second byte is the kind of item
//	'r' topic partition(4) upload        reserved upload id
//	'l' deadline(8) topic partition(4) upload   index of reservations by deadline; ignored without an 'r' key
//	'g' topic partition(4) upload [to(8)]   garbage entry; to is present for a partly expired manifest tree
//	'd' topic                            deleted topic with objects to be collected
//	'u' topic                            deleted topic that can be brought back; it keeps all its other keys
//	'f' topic partition(4)               state of a deleted partition's last upload
//	'm' topic producer(8)                outcome of a transaction, for the last uploads of a deleted topic
//	'o' topic group                      offsets that a group had committed to a deleted topic
//	'e' topic                            time and end offsets of the topic's last undo
//	'G' cluster group topic              offsets that a group has committed at an attached cluster
//	'k' id                               pin: a range whose objects are kept
//	'w' index(8) id                      checkpoint that is durable in the bucket, one of the newest
//	'W' number(8)                        token of a generation, one of the newest
//	'P' cluster                          predecessor
//	'x' id                               erasure, without its partitions
//	'y' id partition(4)                  an erasure's range and progress in a partition
const (
	keyCluster      = 'c'
	keyNextProducer = 'n'
	keyElapsed      = 'e'
	keyBroker       = 'b'
	keyTopic        = 't'
	keyPartition    = 'p'
	keyBrokerConfig = 'f'
	keyGroupConfig  = 'o'
	keyVoters       = 'v'
	keyFeature      = 'u'
	keyACL          = 'a'
	keyCredential   = 's'
	keyQuota        = 'q'
	keyAttachment   = 'A'
	keyLink         = 'L'

	keyTier         = 's'
	keyHead         = 'h'
	keyReservation  = 'r'
	keyDeadline     = 'l'
	keyGarbage      = 'g'
	keyDeletedTopic = 'd'
	keyUndo         = 'u'
	keyLastUpload   = 'f'
	keyOutcome      = 'm'
	keySavedOffsets = 'o'
	keyUndoEnds     = 'e'
	keySourceGroup  = 'G'
	keyPin          = 'k'
	keyCheckpoint   = 'w'
	keyGeneration   = 'W'
	keyPredecessor  = 'P'
	keyErasure      = 'x'
	keyErased       = 'y'
)

func brokerKey(id kafka.BrokerID) []byte {
	return binary.BigEndian.AppendUint32([]byte{keyBroker}, uint32(id))
}

func topicKey(kind byte, id kafka.TopicID) []byte { return append([]byte{kind}, id[:]...) }

func partitionKey(kind byte, tp kafka.TopicIDPartition) []byte {
	return binary.BigEndian.AppendUint32(topicKey(kind, tp.ID), uint32(tp.Partition))
}

func headKey(tp kafka.TopicIDPartition, base int64) []byte {
	return binary.BigEndian.AppendUint64(partitionKey(keyHead, tp), uint64(base))
}

func uploadKey(kind byte, tp kafka.TopicIDPartition, upload kafka.UUID) []byte {
	return append(partitionKey(kind, tp), upload[:]...)
}

// garbageKey returns the key of a garbage entry. For a partly expired manifest tree, the key also ends with the offset
// up to which the tree has expired, so one tree can have several entries.
func garbageKey(object command.CollectedObject) []byte {
	key := uploadKey(keyGarbage, object.Partition, object.UploadID)
	if object.To == 0 {
		return key
	}
	return binary.BigEndian.AppendUint64(key, uint64(object.To))
}

func pinKey(id kafka.UUID) []byte { return append([]byte{keyPin}, id[:]...) }

func checkpointKey(checkpoint command.CheckpointID) []byte {
	return append(binary.BigEndian.AppendUint64([]byte{keyCheckpoint}, checkpoint.Index), checkpoint.ID[:]...)
}

func parseCheckpoint(key []byte) command.CheckpointID {
	return command.CheckpointID{Index: binary.BigEndian.Uint64(key[1:]), ID: kafka.UUID(key[1+8:])}
}

func deadlineKey(deadline int64, tp kafka.TopicIDPartition, upload kafka.UUID) []byte {
	key := binary.BigEndian.AppendUint64([]byte{keyDeadline}, uint64(deadline))
	return append(key, uploadKey(0, tp, upload)[1:]...)
}

// Sizes of the keys that are parsed.
const (
	topicKeySize     = 1 + 16
	partitionKeySize = topicKeySize + 4
	uploadKeySize    = partitionKeySize + 16
	deadlineKeySize  = 8 + uploadKeySize
)

// parsePartition decodes the topic id and partition number that follow a key's first byte.
func parsePartition(key []byte) kafka.TopicIDPartition {
	return kafka.TopicIDPartition{
		ID:        kafka.UUID(key[1:topicKeySize]),
		Partition: int32(binary.BigEndian.Uint32(key[topicKeySize:partitionKeySize])),
	}
}

// parseUpload reads topic, partition and upload id after a key's first byte.
func parseUpload(key []byte) (kafka.TopicIDPartition, kafka.UUID) {
	return parsePartition(key), kafka.UUID(key[partitionKeySize:uploadKeySize])
}

// parseDeadline decodes a key built by deadlineKey.
func parseDeadline(key []byte) (deadline int64, tp kafka.TopicIDPartition, upload kafka.UUID) {
	deadline = int64(binary.BigEndian.Uint64(key[1:]))
	tp, upload = parseUpload(key[deadlineKeySize-uploadKeySize:])
	return deadline, tp, upload
}
